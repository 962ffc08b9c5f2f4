import {
  type Flow,
  type JobRecord,
  type JobRules,
  neverRun,
  usualRules,
} from '../../machines/jobs/job.ts';
import type { Configured, QueueSettings } from '../../machines/jobs/settings.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import {
  childrenOf,
  dropJob,
  endRest,
  failIn,
  groupOf,
  inLine,
  isInTurn,
  isOver,
  type JobsData,
  jobNamed,
  jobsDataOf,
  jobsIn,
  putJob,
  runAfter,
  settingsIn,
  turn,
  waits,
} from './jobs-data.ts';
import { anyJob, anyOperation } from './jobs-generators.ts';
import { jobsQueries } from './jobs-reads.ts';
import type { MachineModel } from './model.ts';
import { ModelAborted, type ModelDraft, withKey } from './model-draft.ts';

type OperationOf<Op extends Operation['op']> = Extract<Operation, { readonly op: Op }>;
type NewJob = OperationOf<'jobs.add'>['jobs'][number];
type Word = OperationOf<'jobs.settle'>['words'][number];
type Steering = OperationOf<'jobs.steer'>['action'];

/** Resolves a job's rules. Its own values override the queue's, which override the defaults. */
function rulesIn(draft: ModelDraft, { queue, rules }: NewJob): JobRules {
  const ofQueue = settingsIn(draft, queue).rules;
  const said = [rules, ofQueue].map(given =>
    Object.fromEntries(Object.entries(given ?? {}).filter(([, value]) => value !== undefined)),
  );
  return { ...usualRules, ...said[1], ...said[0] };
}

const cameToNothing = (job: JobRecord | undefined): boolean =>
  job !== undefined && isOver(job) && job.state !== 'done';

function flowIn(draft: ModelDraft, { after }: NewJob, place: number): Flow | undefined {
  if (after === undefined) return undefined;
  const parents = [...new Set(after.ids.map(id => jobNamed(draft, id)))];
  if (parents.includes(undefined)) throw new ModelAborted(`parentNotFound ${place}`);
  const { ifDead } = after;
  const open = parents.filter(
    job => job?.state !== 'done' && !(ifDead === 'run' && cameToNothing(job)),
  );
  const numbers = (jobs: readonly (JobRecord | undefined)[]) => jobs.map(job => job?.number ?? 0);
  return { parents: numbers(parents), open: numbers(open), ifDead };
}

export function addIn(draft: ModelDraft, wanted: NewJob, place: number): number {
  const { name, queue, type, group, payload, delayMs, startsAtMs, ttlMs } = wanted;
  const { nowMs, wallMs } = draft.at;
  const number = draft.nextToken();
  const { maxJobs = Number.POSITIVE_INFINITY, priority = 500 } = settingsIn(draft, queue);
  const live = jobsIn(draft).filter(job => job.queue === queue && !isOver(job));
  draft.demand(live.length < maxJobs, `queueAtLimit ${maxJobs}`);
  const flow = flowIn(draft, wanted, place);
  const startsLaterMs = startsAtMs > wallMs ? startsAtMs : 0;
  const isBlocked = (flow?.open.length ?? 0) > 0;
  const job: JobRecord = {
    ...{ number, name, queue, type, group, payload, flow, run: neverRun },
    priority: wanted.priority ?? priority,
    rules: rulesIn(draft, wanted),
    state: isBlocked ? 'blocked' : delayMs + startsLaterMs > 0 ? 'scheduled' : 'ready',
    place: number,
    addedAtMs: wallMs,
    changedAtMs: wallMs,
    dueAtMs: delayMs > 0 ? nowMs + delayMs : 0,
    startsAtMs: startsLaterMs,
    expiresAtMs: ttlMs === undefined ? 0 : nowMs + ttlMs,
    tellsFrom: 0,
  };
  putJob(draft, job);
  const isLost = flow?.open.some(parent => cameToNothing(jobsDataOf(draft).jobs.get(parent)));
  if (isLost && flow?.ifDead === 'cancel') turn(draft, job, { state: 'cancelled' });
  return number;
}

function addAll(draft: ModelDraft, jobs: readonly NewJob[]) {
  const added = jobs.map((wanted, place) => {
    const known = wanted.name === undefined ? undefined : jobNamed(draft, wanted.name);
    const isOther = (['queue', 'type', 'payload'] as const).some(is => known?.[is] !== wanted[is]);
    if (known !== undefined && isOther) throw new ModelAborted(`idConflict ${place}`);
    const number = known?.number ?? addIn(draft, wanted, place);
    const { state = 'ready' } = jobsDataOf(draft).jobs.get(number) ?? {};
    return { number, state, isDuplicate: known !== undefined };
  });
  return { jobs: added };
}

/** Returns the next job to claim from a queue, or undefined if none is available. */
function nextIn(draft: ModelDraft, queue: string): JobRecord | undefined {
  const all = jobsIn(draft).filter(job => job.queue === queue);
  const claimed = all.filter(({ state }) => state === 'claimed');
  const { isPaused, concurrency, groupConcurrency, rate } = settingsIn(draft, queue);
  if (isPaused || claimed.length >= (concurrency ?? Number.POSITIVE_INFINITY)) return undefined;
  const { window } = jobsDataOf(draft).queues.get(queue) ?? {};
  const isUsed = rate !== undefined && window !== undefined && window.count >= rate.count;
  if (isUsed && window.sinceMs + rate.perMs > draft.at.nowMs) return undefined;
  const free = all.filter(({ state, group }) => {
    const running = claimed.filter(one => one.group === group).length;
    return state === 'ready' && running < (groupConcurrency ?? Number.POSITIVE_INFINITY);
  });
  const greatest = Math.max(...free.map(({ priority }) => priority));
  const first = inLine(free.filter(({ priority }) => priority === greatest));
  const turnOf = (job: JobRecord): number =>
    jobsDataOf(draft).turns.get(groupOf(job)) ??
    first.find(({ group }) => group === job.group)?.place ??
    0;
  return first.toSorted((a, b) => turnOf(a) - turnOf(b))[0];
}

function claimIn(draft: ModelDraft, taker: OperationOf<'jobs.claim'>['takers'][number]): number[] {
  const { id, queues, max } = taker;
  if (jobsIn(draft).some(({ run }) => run.claim?.id === id)) return [];
  const tokens: number[] = [];
  for (const queue of queues) {
    while (tokens.length < max) {
      const job = nextIn(draft, queue);
      if (job === undefined) break;
      tokens.push(handIn(draft, job, taker));
    }
  }
  return tokens;
}

function handIn(
  draft: ModelDraft,
  job: JobRecord,
  { id, worker, leaseMs }: OperationOf<'jobs.claim'>['takers'][number],
): number {
  const { nowMs, wallMs: startedAtMs } = draft.at;
  const token = draft.nextToken();
  const { rules, run, place, queue } = job;
  const lastsMs = leaseMs ?? rules.leaseMs;
  const leaseEndsAtMs = nowMs + lastsMs;
  const timesOutAtMs = rules.timeoutMs && nowMs + rules.timeoutMs;
  const claim = { id, worker, startedAtMs, leaseMs: lastsMs, leaseEndsAtMs, timesOutAtMs, place };
  const dueAtMs = Math.min(leaseEndsAtMs, timesOutAtMs ?? leaseEndsAtMs);
  const taken = { ...run, attempt: run.attempt + 1, token, claim };
  turn(draft, job, { state: 'claimed', place: token, dueAtMs, run: taken });
  const { turns, queues } = jobsDataOf(draft);
  const others = jobsIn(draft).filter(
    one => one.queue === queue && one.group !== job.group && isInTurn(one),
  );
  if (others.length > 0) {
    draft.change<JobsData>('jobs', { turns: withKey(turns, groupOf(job), token) });
  }
  const known = queues.get(queue);
  const { rate } = known?.settings ?? {};
  if (known === undefined || rate === undefined) return token;
  const isOn = known.window !== undefined && known.window.sinceMs + rate.perMs > nowMs;
  const window = isOn
    ? { sinceMs: known.window?.sinceMs ?? 0, count: (known.window?.count ?? 0) + 1 }
    : { sinceMs: nowMs, count: 1 };
  draft.change<JobsData>('jobs', { queues: withKey(queues, queue, { ...known, window }) });
  return token;
}

function obeyed(draft: ModelDraft, job: JobRecord, said: Word): void {
  const { claim, attempt } = job.run;
  if (claim === undefined) return;
  if (said.type === 'fail') failIn(draft, job, 'failed', said);
  else if (said.type === 'complete') {
    turn(draft, job, {
      state: 'done',
      run: { ...runAfter(draft, job, 'done'), result: said.result },
    });
  } else if (said.type === 'release') {
    const run = { ...job.run, attempt: attempt - 1, claim: undefined };
    turn(draft, job, { state: 'ready', place: claim.place, run });
  } else {
    const leaseEndsAtMs = draft.at.nowMs + claim.leaseMs;
    const dueAtMs = Math.min(leaseEndsAtMs, claim.timesOutAtMs ?? leaseEndsAtMs);
    const progress = said.progress ?? job.run.progress;
    putJob(draft, {
      ...job,
      dueAtMs,
      run: { ...job.run, progress, claim: { ...claim, leaseEndsAtMs } },
    });
  }
}

/**
 * Returns the outcome for a claim that has ended. Only a repeat of its final request is accepted.
 */
function told(job: JobRecord, said: Word): 'accepted' | 'cancelled' | 'stale' {
  const last = job.run.attempts.at(-1);
  const isLast = last?.token === said.token;
  if (isLast && last.end === 'cancelled') return 'cancelled';
  const same = {
    complete:
      isLast && last.end === 'done' && (said as { result?: string }).result === job.run.result,
    fail: isLast && last.end === 'failed' && (said as { error?: string }).error === last.error,
    release: !isLast,
    heartbeat: false,
  };
  return same[said.type] ? 'accepted' : 'stale';
}

function settleIn(draft: ModelDraft, said: Word) {
  const job = jobNamed(draft, said.id);
  if (job === undefined) return { type: 'notFound', state: undefined } as const;
  const { token, claim } = job.run;
  if (said.token === 0 || token !== said.token) return { type: 'stale', state: job.state } as const;
  if (claim === undefined) return { type: told(job, said), state: job.state };
  obeyed(draft, job, said);
  return { type: 'accepted', state: jobNamed(draft, said.id)?.state } as const;
}

const steerings: Readonly<Record<Steering, (draft: ModelDraft, job: JobRecord) => boolean>> = {
  cancel: (draft, job) => {
    if (isOver(job)) return false;
    turn(draft, job, { state: 'cancelled', run: runAfter(draft, job, 'cancelled') });
    return true;
  },
  retry: (draft, job) => {
    if (!isOver(job) || job.state === 'done') return false;
    const { jobs } = jobsDataOf(draft);
    const open = (job.flow?.parents ?? []).filter(number => {
      const parent = jobs.get(number);
      if (parent === undefined || parent.state === 'done') return false;
      return !isOver(parent) || job.flow?.ifDead !== 'run';
    });
    const flow = job.flow && { ...job.flow, open };
    const state = open.length > 0 ? 'blocked' : 'ready';
    turn(draft, job, { state, expiresAtMs: 0, run: { ...job.run, attempt: 0 }, flow });
    return true;
  },
  promote: (draft, job) => {
    if (job.state !== 'scheduled' && job.state !== 'failed') return false;
    turn(draft, job, { state: 'ready' });
    return true;
  },
  remove: (draft, job) => {
    if (!isOver(job) || childrenOf(draft, job).length > 0) return false;
    dropJob(draft, job);
    return true;
  },
};

function steerIn(draft: ModelDraft, action: Steering, id: string) {
  const job = jobNamed(draft, id);
  if (job === undefined) return { type: 'notFound', state: undefined } as const;
  const type = steerings[action](draft, job) ? 'done' : 'unfit';
  return { type, state: jobNamed(draft, id)?.state } as const;
}

const endOf = (job: JobRecord): number =>
  Math.min(...[job.dueAtMs, waits(job) ? job.expiresAtMs : 0].filter(atMs => atMs > 0));

/**
 * Returns the next job whose timer is due. Deadlines take precedence over scheduled start times.
 */
function nextDue(draft: ModelDraft): JobRecord | undefined {
  const { nowMs, wallMs } = draft.at;
  const [over] = jobsIn(draft)
    .filter(job => endOf(job) <= nowMs)
    .sort((a, b) => endOf(a) - endOf(b) || a.number - b.number);
  const [begins] = jobsIn(draft)
    .filter(job => job.startsAtMs > 0 && job.startsAtMs <= wallMs)
    .sort((a, b) => a.startsAtMs - b.startsAtMs || a.number - b.number);
  return over ?? begins;
}

/** Updates the blocked children of a finished job, in order of job number. */
function tellIn(draft: ModelDraft, parent: JobRecord): void {
  putJob(draft, { ...parent, tellsFrom: 0 });
  for (const child of childrenOf(draft, parent)) {
    const { flow } = child;
    if (child.state !== 'blocked' || !flow?.open.includes(parent.number)) continue;
    const open = flow.open.filter(number => number !== parent.number);
    const left = { ...flow, open };
    if (cameToNothing(parent) && flow.ifDead !== 'run') {
      if (flow.ifDead === 'cancel') turn(draft, child, { state: 'cancelled' });
    } else if (open.length === 0) turn(draft, child, { state: 'ready', flow: left });
    else putJob(draft, { ...child, flow: left });
  }
}

function passTime(draft: ModelDraft): void {
  tellAll(draft);
  const { nowMs } = draft.at;
  for (let job = nextDue(draft); job !== undefined; job = nextDue(draft)) {
    const { timesOutAtMs = Number.POSITIVE_INFINITY } = job.run.claim ?? {};
    const isExpired = job.expiresAtMs > 0 && job.expiresAtMs <= nowMs;
    if (isOver(job)) endRest(draft, job);
    else if (!waits(job)) failIn(draft, job, timesOutAtMs <= nowMs ? 'timedOut' : 'leaseExpired');
    else turn(draft, job, { state: isExpired ? 'expired' : 'ready' });
    tellAll(draft);
  }
}

function tellAll(draft: ModelDraft): void {
  const next = (): JobRecord | undefined => {
    const telling = jobsIn(draft).filter(({ tellsFrom }) => tellsFrom > 0);
    return telling.sort((a, b) => a.number - b.number)[0];
  };
  for (let parent = next(); parent !== undefined; parent = next()) tellIn(draft, parent);
}

/** The reference model of the jobs state machine. */
export const jobsModel: MachineModel<'jobs'> = {
  name: 'jobs',
  create: (): JobsData => ({
    jobs: new Map(),
    bytesMax: 512 * 1024 * 1024,
    queues: new Map(),
    turns: new Map(),
  }),
  operations: {
    'jobs.add': (draft, { jobs }) => addAll(draft, jobs),
    'jobs.claim': (draft, { takers }) => ({ tokens: takers.flatMap(one => claimIn(draft, one)) }),
    'jobs.settle': (draft, { words }) => ({ outcomes: words.map(one => settleIn(draft, one)) }),
    'jobs.steer': (draft, { action, ids }) => ({
      outcomes: ids.map(id => steerIn(draft, action, id)),
    }),
    'jobs.steerMany': (draft, { action, queue, state, olderThanMs }) => {
      const meant = inLine(jobsIn(draft).filter(job => job.queue === queue && job.state === state));
      const old = meant.filter(job => draft.at.wallMs - job.changedAtMs >= olderThanMs);
      return { count: old.filter(job => steerings[action](draft, job)).length, next: undefined };
    },
    'jobs.finish': (draft, { id, token, result }) => {
      const job = jobNamed(draft, id);
      if (job?.run.claim === undefined || job.run.token !== token) {
        throw new ModelAborted('jobNotHeld');
      }
      turn(draft, job, { state: 'done', run: { ...runAfter(draft, job, 'done'), result } });
      return {};
    },
    'jobs.configure': (draft, { queue, settings: wanted, unset }) => {
      const { queues } = jobsDataOf(draft);
      const known = queues.get(queue);
      const settings = Object.fromEntries(
        Object.entries(wanted).map(([name, value]) => [
          name,
          value ?? known?.settings[name as keyof QueueSettings],
        ]),
      ) as Record<string, unknown>;
      for (const name of unset) settings[name] = undefined;
      const isUsual = Object.values(settings).every(value => value === undefined);
      const one = { queue, settings, rules: usualRules, window: known?.window } as Configured;
      draft.change<JobsData>('jobs', { queues: withKey(queues, queue, isUsual ? undefined : one) });
      return { settings: settings as QueueSettings };
    },
    'jobs.limit': (draft, { bytesMax }) => {
      draft.change<JobsData>('jobs', { bytesMax });
      return {};
    },
  },
  conditions: {
    'jobs.holds': (draft, { id, token }) => {
      const { run } = jobNamed(draft, id) ?? {};
      return run?.claim !== undefined && run.token === token;
    },
  },
  queries: jobsQueries,
  due: passTime,
  leaseEnded: () => undefined,
  passed: () => undefined,
  operation: anyOperation,
  condition: (random, known) => ({ on: 'jobs.holds', ...anyJob(random, known) }),
  question: (random, known) =>
    random.chance(0.2)
      ? { name: 'jobs.workers', query: {} }
      : { name: 'jobs.get', query: { id: anyJob(random, known).id } },
};
