import { isDeepStrictEqual } from 'node:util';
import type { BullmqState, JobRef } from '../../machines/bullmq/state.ts';
import { isTerminal, type JobRecord } from '../../machines/jobs/job.ts';
import type { JobsState } from '../../machines/jobs/state.ts';
import { getBullmqData } from '../models/bullmq/data.ts';
import { toCanonicalJson } from '../models/canonical.ts';
import type { ModelDraft } from '../models/model-draft.ts';

const toSortedJson = (items: Iterable<unknown>): string[] =>
  [...items].map(toCanonicalJson).sort((a, b) => (a < b ? -1 : 1));

/** Only the newest events are compared, because a check runs after many entries. */
const eventCount = 20;

/** Compares the BullMQ machine's state with its reference model's. Returns the first mismatch. */
export function findBullmqMismatch(state: BullmqState, draft: ModelDraft): string | undefined {
  const model = getBullmqData(draft);
  for (const part of ['queues', 'links', 'keys', 'schedulers', 'unattended', 'staged'] as const) {
    const [actual, expected] = [state[part].values(), model[part]].map(toSortedJson);
    if (!isDeepStrictEqual(actual, expected))
      return `actual ${part}: ${actual}\nexpected: ${expected}`;
  }
  const { events } = state.stream;
  const end = Math.max(events.end, model.events.length + 1);
  for (let cursor = Math.max(1, end - eventCount); cursor < end; cursor += 1) {
    const [actual, expected] = [events.get(cursor), model.events[cursor - 1]].map(toCanonicalJson);
    if (actual !== expected) return `event ${cursor} is ${actual}, expected ${expected}`;
  }
  return undefined;
}

/**
 * Checks the rules that hold between transactions, without the reference model, so it also catches
 * bugs that the two share. Returns the first violation.
 */
export function findBullmqViolation(state: BullmqState, { table }: JobsState): string | undefined {
  const jobs = [...table.entries(0)].map(([, job]) => job);
  const find = ({ queue, id }: JobRef): JobRecord | undefined =>
    jobs.find(job => job.queue === queue && job.bull?.spec.id === id);
  for (const job of jobs) {
    const { number, queue, bull } = job;
    const lostParent = job.flow?.open.find(parent => table.get(parent) === undefined);
    if (job.state === 'blocked' && lostParent !== undefined)
      return `job ${number} waits for the removed job ${lostParent}`;
    if (bull === undefined) continue;
    if (find({ queue, id: bull.spec.id }) !== job) return `job ${number} has the ID of another`;
    if (!state.queues.has(queue)) return `the queue of job ${number} has no record`;
    if (bull.lock !== undefined && job.state !== 'claimed')
      return `job ${number} has a lock, but is ${job.state}`;
  }
  return (
    findLinkViolation(state, jobs, find) ??
    findKeyViolation(state, find) ??
    findIndexViolation(table, jobs)
  );
}

type JobFinder = (ref: JobRef) => JobRecord | undefined;

function findLinkViolation(
  { links }: BullmqState,
  jobs: readonly JobRecord[],
  find: JobFinder,
): string | undefined {
  const pairs = new Set<string>();
  for (const link of links.values()) {
    const name = JSON.stringify([link.parent, link.queue, link.id]);
    if (pairs.has(name)) return `the link ${name} has two statuses`;
    pairs.add(name);
    if (!jobs.some(({ number }) => number === link.parent)) return `the link ${name} has no parent`;
    if (link.status !== 'unprocessed') continue;
    // As in BullMQ, a parent waits for a failed child until that is retried or removed.
    const child = find(link);
    if (child?.bull?.spec.parent === undefined) return `the link ${name} has no child`;
    if (child.state === 'done') return `the link ${name} waits for a child that has completed`;
  }
  return undefined;
}

function findKeyViolation(state: BullmqState, find: JobFinder): string | undefined {
  for (const { queue, id, jobId, endsAtMs } of state.keys.values()) {
    const holder = find({ queue, id: jobId });
    const isHeld = holder?.bull?.spec.deduplicationId === id && !isTerminal(holder);
    if (endsAtMs === 0 && !isHeld) return `nothing will free the key ${id} of job ${jobId}`;
  }
  const lost = state.unattended
    .values()
    .find(
      ({ queue, id }) =>
        !state.schedulers.values().some(other => other.queue === queue && other.id === id),
    );
  return lost && `the unattended scheduler ${lost.id} does not exist`;
}

function findIndexViolation(
  table: JobsState['table'],
  jobs: readonly JobRecord[],
): string | undefined {
  for (const [queue, { bull: index }] of table.queues()) {
    const own = jobs.filter(job => job.queue === queue && job.bull !== undefined);
    const actual = {
      numbers: own.map(({ bull }) => index?.findNumber(bull?.spec.id ?? '')),
      prioritized: index?.prioritizedCount ?? 0,
      delayed: index?.delayed.values().map(({ number }) => number) ?? [],
    };
    const expected = {
      numbers: own.map(({ number }) => number),
      prioritized: own.filter(({ state, bull }) => state === 'ready' && bull?.priority).length,
      delayed: own
        .filter(({ startsAtMs }) => startsAtMs > 0)
        .sort((a, b) => a.startsAtMs - b.startsAtMs || a.sortKey - b.sortKey)
        .map(({ number }) => number),
    };
    if (!isDeepStrictEqual(actual, expected))
      return `the index of ${queue} is ${JSON.stringify(actual)}, expected ${JSON.stringify(expected)}`;
  }
  return undefined;
}

/**
 * Returns a message if a parent is still blocked although its last unprocessed child has ended since
 * the state `before`. A parent without such a history may be blocked: BullMQ leaves it so if it
 * refuses one of its children.
 */
export function findStuckParent(
  before: BullmqState,
  after: BullmqState,
  { table }: JobsState,
): string | undefined {
  const listWaiting = ({ links }: BullmqState): number[] =>
    links.values().flatMap(({ parent, status }) => (status === 'unprocessed' ? parent : []));
  const stillWaiting = listWaiting(after);
  const stuck = listWaiting(before).find(number => {
    const job = table.get(number);
    return job?.state === 'blocked' && !job.flow?.open.length && !stillWaiting.includes(number);
  });
  return stuck === undefined ? undefined : `job ${stuck} is blocked, but waits for no child`;
}
