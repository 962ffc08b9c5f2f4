import { mebibyte } from '../../src/common/types.ts';
import { authLimits } from '../../src/machines/auth/state.ts';
import { removedJobsMax } from '../../src/machines/bullmq/remove-operation.ts';
import { scannedKeysMax } from '../../src/machines/kv/change.ts';
import type {
  Operation,
  OperationResult,
  QueryFields,
  QueryName,
  QueryResult,
} from '../../src/machines/runtime/registry.ts';
import type { Outline } from './fill.ts';
import { times } from './times.ts';

/*
 * A scene is a part of the state, as large as the limits allow or as a request can use. Scenes do not
 * overlap, and building one again undoes what requests have done to it.
 */

/** A cluster, or a replicated state in this process. */
export type Store = {
  /** Applies one transaction. Rejects if it aborts. */
  run(...operations: Outline<Operation>[]): Promise<readonly OperationResult[]>;
  query<Name extends QueryName>(
    name: Name,
    fields: Outline<QueryFields<Name>>,
  ): Promise<QueryResult<Name>>;
};

/** The sizes of the scenes, and the numbers that the store has assigned while they were built. */
export const createFacts = (scale: number) => ({
  scaled: (count: number): number => Math.ceil(count * scale),
  /** The lease of all keys under `keys/`. */
  keysLease: 0,
  leases: [] as number[],
  lockToken: 0,
  claims: [] as { id: string; token: number }[],
  /** The cursors before the changes of the scene `history`, and the revision after them. */
  history: { keys: 0, jobs: 0, bullmq: 0, lastRevision: 0 },
  /** The sequence number of the last journal entry of the scene `journal`. */
  lastEntry: 0,
});
export type Facts = ReturnType<typeof createFacts>;
type Scene = (store: Store, facts: Facts) => Promise<unknown>;

export const dayMs = 86_400_000;
export const prefixRange = (name: string) => ({ start: `${name}/`, end: `${name}0` });
export const jsonText = (bytes: number): string => `"${'x'.repeat(bytes - 2)}"`;
export const job = (queue: string, name?: string) => ({ queue, name, type: 't', payload: '1' });
export const bullJob = (queue: string, id?: string) => ({
  queue,
  id,
  name: 't',
  options: '{}',
  data: '1',
  attempts: 1,
});
export const bullWorker = { token: 'mine', lockMs: dayMs, graceMs: dayMs };
export const cron = { type: 'cron', pattern: '0 23 29 2 *', timezone: 'Europe/Rome' } as const;
export const emptyObjects = (count: number): string => `[${'{},'.repeat(count - 1)}{}]`;
export const emptyAppend = (count: number, stream?: string) => ({
  batchId: `batch-${Date.now()}`,
  count,
  data: Buffer.from(emptyObjects(count)),
  ...(stream !== undefined && { stream }),
});
export const unit = (name: string, replicas: number) => ({
  name,
  services: [name],
  driver: 'mock',
  replicas,
  startMaxMs: 60_000,
  content: JSON.stringify({ services: [{ name }] }),
});
export const allGrants = times(authLimits.grantsPerRole, index => ({
  resource: 'keys' as const,
  action: 'read' as const,
  prefix: `${index}`.padEnd(256, 'x'),
}));

/** Runs `count` operations, in transactions of `size`. */
async function runMany(
  store: Store,
  count: number,
  create: (index: number) => Outline<Operation>,
  size = 1000,
): Promise<OperationResult[]> {
  const results: OperationResult[] = [];
  for (let first = 0; first < count; first += size) {
    const operations = times(Math.min(size, count - first), index => create(first + index));
    results.push(...(await store.run(...operations)));
  }
  return results;
}

/** Runs one operation for each 1,000 items. */
async function runPages<Item>(
  store: Store,
  items: readonly Item[],
  create: (page: Item[]) => Outline<Operation>,
): Promise<void> {
  for (let first = 0; first < items.length; first += 1000)
    await store.run(create(items.slice(first, first + 1000)));
}

async function grantLeases(store: Store, count: number): Promise<number[]> {
  const results = await runMany(store, count, () => ({ op: 'leases.grant', ttlMs: dayMs }));
  return results.flatMap(result => (result.op === 'leases.grant' ? result.lease : []));
}

/** Removes a queue with its jobs, settings and schedulers. */
async function clearQueue(store: Store, queue: string): Promise<void> {
  await store.run({ op: 'jobs.configure', queue, settings: { isPaused: true } });
  const action = { type: 'obliterate', isForced: true } as const;
  for (;;) {
    const [result] = await store.run({ op: 'bullmq.steerMany', queue, action, limit: 1000 });
    if (result?.op !== 'bullmq.steerMany' || result.code !== 0)
      throw new Error(`cannot clear the queue ${queue}: ${JSON.stringify(result)}`);
    if (!result.hasMore) return;
  }
}

const claim = (queue: string, max: number): Outline<Operation> => ({
  op: 'jobs.claim',
  takers: times(max, index => {
    const id = `${queue}-${index}`;
    return { id, worker: id, queues: [queue], max: 1, leaseMs: dayMs };
  }),
});

export const scenes = {
  /** Nothing. Requests add keys under `new/`, and jobs to the queue `new`. */
  async empty(store) {
    await clearQueue(store, 'new');
    await store.run({ op: 'keys.delete', ...prefixRange('new') });
  },

  async keys(store, facts) {
    const [lease = 0] = await grantLeases(store, 1);
    facts.keysLease = lease;
    // A lock under this prefix adds a key, and must stay within the limit.
    await runMany(store, facts.scaled(scannedKeysMax - 10), index => ({
      op: 'keys.put',
      key: `keys/${index}`,
      // The values are not in key order, so that sorting takes its full time.
      value: String((index * 7919) % 100_003),
      lease,
    }));
  },

  /** Values that fill a large response. */
  values: (store, { scaled }) =>
    runMany(
      store,
      scaled(1000),
      index => ({ op: 'keys.put', key: `values/${index}`, value: jsonText(16_000) }),
      30,
    ),

  largeValue: store => store.run({ op: 'keys.put', key: 'large', value: jsonText(8 * mebibyte) }),

  /** Recent changes of keys and jobs, for watches and compactions. */
  async history(store, facts) {
    await clearQueue(store, 'history');
    const { revision: keys } = await store.query('keys.range', prefixRange('none'));
    const { cursor: bullmq } = await store.query('bullmq.queue', { queue: 'history' });
    const { revision: jobs } = await store.query('jobs.newest', {});
    const value = jsonText(200);
    await runMany(store, facts.scaled(20_000), index => ({
      op: 'keys.put',
      key: `history/${index % 1000}`,
      value,
    }));
    const added = times(facts.scaled(4000), () => bullJob('history'));
    await runPages(store, added, page => ({ op: 'bullmq.add', jobs: page }));
    const { revision: lastRevision } = await store.query('keys.range', prefixRange('none'));
    facts.history = { keys, jobs, bullmq, lastRevision };
  },

  async leases(store, facts) {
    facts.leases = await grantLeases(store, facts.scaled(10_000));
  },

  /** 1,000 held locks. `lock-0` has the most waiters. */
  async locks(store, facts) {
    const acquire = { op: 'keys.acquire', ttlMs: dayMs } as const;
    const [first] = await runMany(store, 1000, index => ({ ...acquire, lock: `lock-${index}` }));
    facts.lockToken = (first?.op === 'keys.acquire' && first.token) || 0;
    const waiter = { ...acquire, lock: 'lock-0', waits: true };
    await runMany(store, 999, index => ({ ...waiter, holder: `waiter-${index}` }));
  },

  /** One batch with as many entries as the largest body holds. */
  async journal(store, facts) {
    const count = facts.scaled(2_700_000);
    const data = Buffer.from(emptyObjects(count));
    const batchId = `batch-${facts.lastEntry}`;
    const [result] = await store.run({ op: 'journal.append', batchId, count, data });
    facts.lastEntry = result?.op === 'journal.append' ? result.last : 0;
  },

  /** One entry in each stream below `s/`, and the consumer `c`. */
  async streams(store, facts) {
    const batch = {
      op: 'journal.appendToStream',
      batchId: 'b',
      count: 1,
      data: Buffer.from('[{}]'),
    } as const;
    for (let page = 0; page < facts.scaled(50); page += 1) {
      const results = await store.run(
        ...times(1000, index => ({ ...batch, stream: `s/${page}/${index}` })),
      );
      const result = results.at(-1);
      facts.lastEntry = result?.op === 'journal.appendToStream' ? result.last : 0;
    }
    await store.run({ op: 'journal.openConsumer', name: 'c', next: 0 });
  },

  /** The queue `ready`, with one group for every ten jobs. */
  async readyJobs(store, { scaled }) {
    await clearQueue(store, 'ready');
    const jobs = times(scaled(10_000), index => ({
      ...job('ready', `ready-${index}`),
      group: `group-${index % scaled(1000)}`,
    }));
    await runPages(store, jobs, page => ({ op: 'jobs.add', jobs: page }));
  },

  /** The queue `claimed`. Each job has its own worker, and the first has a full log. */
  async claimedJobs(store, facts) {
    await clearQueue(store, 'claimed');
    const ids = times(1000, index => `claimed-${index}`);
    await store.run({ op: 'jobs.add', jobs: ids.map(id => job('claimed', id)) });
    const [result] = await store.run(claim('claimed', ids.length));
    const tokens = result?.op === 'jobs.claim' ? result.tokens : [];
    facts.claims = ids.map((id, index) => ({ id, token: tokens[index] ?? 0 }));
    await store.run({ op: 'jobs.log', ...facts.claims[0], lines: times(1000, () => 'line') });
  },

  /** The job `stepped`, with the most steps that a job can have. Each waits for the same message. */
  async jobSteps(store, { scaled }) {
    await clearQueue(store, 'stepped');
    await store.run({ op: 'jobs.add', jobs: [job('stepped', 'stepped')] });
    const [result] = await store.run({
      op: 'jobs.claim',
      takers: [{ id: 'stepped', queues: ['stepped'], max: 1, leaseMs: dayMs }],
    });
    const [token = 0] = result?.op === 'jobs.claim' ? result.tokens : [];
    const reports = times(scaled(10_000), index => ({
      type: 'receive' as const,
      id: 'stepped',
      token,
      name: 'vote',
      index,
    }));
    for (let from = 0; from < reports.length; from += 1000)
      await store.run({ op: 'jobs.reportSteps', reports: reports.slice(from, from + 1000) });
  },

  /** The queue `batch`, whose jobs are all held by the claim `batch`. */
  async claimedBatch(store) {
    await store.run({ op: 'jobs.add', jobs: times(1000, () => job('batch')) });
    const takers = [{ id: 'batch', queues: ['batch'], max: 1000, leaseMs: dayMs }];
    await store.run({ op: 'jobs.claim', takers });
  },

  /** The job `child-0` waits for 1,000 parents, and all other children wait for `parent-0`. */
  async dependentJobs(store, { scaled }) {
    await clearQueue(store, 'children');
    await clearQueue(store, 'parents');
    const ids = times(1000, index => `parent-${index}`);
    await store.run({ op: 'jobs.add', jobs: ids.map(id => job('parents', id)) });
    const children = times(scaled(5000), index => ({
      ...job('children', `child-${index}`),
      after: { ids: index === 0 ? ids : ['parent-0'], ifDead: 'cancel' as const },
    }));
    await runPages(store, children, page => ({ op: 'jobs.add', jobs: page }));
  },

  queues: store => store.run({ op: 'jobs.add', jobs: times(1000, index => job(`queue-${index}`)) }),

  schedules: (store, { scaled }) =>
    runMany(
      store,
      scaled(10_000) - 1,
      index => ({ op: 'schedules.put', id: `schedule-${index}`, ...job('never'), timing: cron }),
      100,
    ),

  /** The BullMQ job `root` of the queue `flow`, with as many children as one request can remove. */
  async bullFlow(store, { scaled }) {
    await store.run({
      op: 'bullmq.add',
      jobs: [{ ...bullJob('flow', 'root'), hasChildren: true }],
    });
    const children = times(scaled(removedJobsMax) - 1, index => ({
      ...bullJob('flow', `child-${index}`),
      parent: { queue: 'flow', id: 'root' },
      timestampMs: 1000,
    }));
    await runPages(store, children, jobs => ({ op: 'bullmq.add', jobs }));
  },

  /** The two uploaded parts of the flow `flow` of the queue `staged`. */
  async stagedFlow(store, { scaled }) {
    await clearQueue(store, 'staged');
    for (const index of [0, 1]) {
      const jobs = times(scaled(10_000), () => bullJob('staged'));
      await store.run({ op: 'bullmq.stage', queue: 'staged', id: 'flow', index, jobs });
    }
  },
  /** The queue `bull`, with 1,000 active jobs, and delayed jobs that are due in the far future. */
  async bullJobs(store, { scaled }) {
    const queue = 'bull';
    await clearQueue(store, queue);
    const active = times(1000, index => bullJob(queue, `active-${index}`));
    await store.run({ op: 'bullmq.add', jobs: active });
    await runMany(store, 1000, () => ({ op: 'bullmq.fetch', queue, request: bullWorker }), 100);
    const delayed = times(scaled(5000), index => ({
      ...bullJob(queue, `delayed-${index}`),
      timestampMs: farFutureMs,
      delayMs: 1 + index,
    }));
    await runPages(store, delayed, jobs => ({ op: 'bullmq.add', jobs }));
  },

  /** The queue `finished`, with completed BullMQ jobs and one active job. */
  async finishedBullJobs(store, { scaled }) {
    const queue = 'finished';
    await clearQueue(store, queue);
    const count = scaled(5000);
    const jobs = times(count + 1, index => bullJob(queue, `job-${index}`));
    await runPages(store, jobs, page => ({ op: 'bullmq.add', jobs: page }));
    await store.run({ op: 'bullmq.fetch', queue, request: bullWorker });
    const complete = (index: number): Outline<Operation> => ({
      op: 'bullmq.move',
      queue,
      id: `job-${index}`,
      token: bullWorker.token,
      to: { type: 'completed', result: '1' },
      next: bullWorker,
    });
    await runMany(store, count, complete, 100);
  },

  bullSchedulers: (store, { scaled }) =>
    runMany(store, scaled(5000), index => scheduler(`scheduler-${index}`)),

  async pausedQueue(store) {
    await clearQueue(store, 'paused');
    const change = { type: 'pause', isPaused: true } as const;
    await store.run({ op: 'bullmq.configure', queue: 'paused', change });
  },

  /** The custom state machine `table`, with about as many rows as a query can return. */
  table: (store, { scaled }) =>
    runPages(store, times(scaled(50_000), String), names => ({
      op: 'custom.call',
      machine: 'table',
      command: 'put',
      input: JSON.stringify(names),
    })),

  /** Nearly full tables of roles, users, tokens and revoked certificates. Needs security. */
  async accounts(store, { scaled }) {
    const [roleCount, userCount] = [scaled(authLimits.roles - 6), scaled(authLimits.users - 10)];
    await runMany(store, roleCount, index => ({
      op: 'auth.putRole',
      name: `role-${index}`,
      grants: allGrants,
    }));
    await runMany(store, userCount, index => ({
      op: 'auth.addUser',
      name: `user-${index}`,
      roles: times(authLimits.rolesPerUser, role => `role-${role}`),
    }));
    const createToken = (index: number): Outline<Operation> => ({
      op: 'auth.createToken',
      id: `token-${index}`,
      user: `user-${index % userCount}`,
    });
    await runMany(store, scaled(authLimits.tokens - 1000), createToken, 100);
    const revoke = (index: number): Outline<Operation> => ({
      op: 'auth.revokeCertificate',
      serial: (0x1000 + index).toString(16),
      expiresAtMs: farFutureMs,
    });
    await runMany(store, scaled(authLimits.certificates - 1000), revoke, 100);
  },

  /** Deployments of 1,000 instances each. */
  services: (store, { scaled }) =>
    runMany(
      store,
      scaled(9),
      index => ({ op: 'services.deploy', name: `shop-${index}`, units: [unit('web', 1000)] }),
      1,
    ),
} satisfies Readonly<Record<string, Scene>>;

export type SceneName = keyof typeof scenes;

export const farFutureMs = Date.UTC(2200, 0);

export const scheduler = (id: string) => ({
  op: 'bullmq.schedule' as const,
  queue: 'schedulers',
  id,
  timing: { everyMs: dayMs, startsAtMs: farFutureMs },
  templateOptions: '{}',
  job: bullJob('schedulers'),
});

/** The scenes that the cluster drops after minutes, so a long run must build them again. */
export const expiringScenes: ReadonlySet<keyof typeof scenes> = new Set(['stagedFlow'] as const);
