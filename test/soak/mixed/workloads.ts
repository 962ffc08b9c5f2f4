import { setTimeout as wait } from 'node:timers/promises';
import type { Client } from '../../../src/sdk/client.ts';
import { Queue, Worker } from '../../../src/sdk/jobs/index.ts';
import ledger from '../../compatibility/ledger-machine.ts';
import { until } from '../../fixtures/until.ts';
import { ExactCounter, type Recorder } from './recorder.ts';
import type { SoakCluster } from './soak-cluster.ts';

/* Each workload runs until `signal` aborts, and checks every result against what it has written. */

export type WorkloadContext = {
  readonly soak: SoakCluster;
  readonly client: Client;
  readonly recorder: Recorder;
  readonly signal: AbortSignal;
};
type Workload = (context: WorkloadContext) => Promise<void>;

const padding = 'x'.repeat(500);

async function repeat(
  signal: AbortSignal,
  pauseMs: number,
  step: (round: number) => Promise<void>,
): Promise<void> {
  for (let round = 1; !signal.aborted; round += 1) {
    await step(round);
    await wait(pauseMs);
  }
}

/** Checks that a stream delivers 1, 2, 3 and so on. Returns a function that awaits a last number. */
function followNumbers<Item>(
  name: string,
  stream: AsyncIterable<Item> & { close(): unknown },
  toNumber: (item: Item) => number,
  recorder: Recorder,
): (last: number) => Promise<void> {
  let seen = 0;
  const reading = (async () => {
    for await (const item of stream) {
      recorder.check(toNumber(item) === seen + 1, `${name} gave ${toNumber(item)} after ${seen}`);
      recorder.count(name);
      seen = toNumber(item);
    }
  })().catch(error => recorder.check(false, `${name} ended: ${error}`));
  return async last => {
    await until(`${name} to reach ${last}`, () => seen === last).finally(() => stream.close());
    await reading;
  };
}

const incrementAndWatch: Workload = async ({ client, recorder, signal }) => {
  const counter = new ExactCounter('key increments', recorder);
  const watch = client.kv.text().watch({ key: 'counter' });
  await watch.ready;
  const awaitLast = followNumbers('watch events', watch, ({ value }) => Number(value), recorder);
  await repeat(signal, 20, () => counter.increment(() => client.kv.increment('counter')));
  await awaitLast(counter.value);
};

/** Reads each of 500 keys before it overwrites it. */
const overwriteKeys: Workload = async ({ client, recorder, signal }) => {
  const keys = client.kv.text();
  const written = new Map<string, string>();
  await repeat(signal, 25, async round => {
    const key = `keys/${round % 500}`;
    const item = await recorder.persist('key reads', () => keys.get(key));
    recorder.check(item?.value === written.get(key), `${key} has a wrong value in round ${round}`);
    written.set(key, `${round} ${padding}`);
    await recorder.persist('key puts', () => keys.put(key, `${round} ${padding}`));
  });
};

const appendAndTail: Workload = async ({ client, recorder, signal }) => {
  const counter = new ExactCounter('journal appends', recorder);
  const tail = client.log.tail({ from: 1 });
  const awaitLast = followNumbers('tailed entries', tail, ({ seq }) => seq, recorder);
  const append = async () => (await client.log.append([{ padding }])).last;
  await repeat(signal, 25, () => counter.increment(append));
  await awaitLast(counter.value);
};

const callMachine: Workload = async ({ client, recorder, signal }) => {
  const { commands, queries } = client.machine(ledger);
  const counter = new ExactCounter('machine commands', recorder);
  await repeat(signal, 40, () =>
    counter.increment(() => commands.add({ account: 'a', amount: 1 })),
  );
  const [balance] = Object.values((await queries.read()).balances);
  recorder.check(balance === counter.value, `the ledger has ${balance}, not ${counter.value}`);
};

/** Two contenders write under one lock. Fencing must keep their accepted writes in token order. */
const contendForLock: Workload = async ({ client, recorder, signal }) => {
  const keys = client.kv.text();
  const contend = (): Promise<void> =>
    repeat(signal, 100, () =>
      client
        .lock('lock', hold, { ttlMs: 3000, waitMs: 60_000 })
        .catch(error => recorder.count(`lock failed with ${error.code}`)),
    );
  async function hold(lock: { name: string; token: number }): Promise<void> {
    const previous = Number((await keys.get('holder'))?.value ?? 0);
    await keys.put('holder', String(lock.token), { fence: lock });
    recorder.check(previous < lock.token, `token ${lock.token} wrote after token ${previous}`);
    recorder.count('lock holds');
    await wait(200);
  }
  await Promise.all([contend(), contend()]);
};

/** A key whose TTL nobody renews must neither expire early nor stay. */
const abandonLeases: Workload = async ({ client, recorder, signal }) => {
  const ttlMs = 5000;
  /** The longest outage of the campaign, and the TTL that a new leader may grant again. */
  const lateMaxMs = 45_000;
  const keys = client.kv.text();
  await repeat(signal, 0, async round => {
    const key = `leased/${round}`;
    const sentAtMs = performance.now();
    await recorder.persist('leases', () => keys.put(key, '', { ttlMs }));
    const grantedAtMs = performance.now();
    while ((await recorder.persist('key reads', () => keys.get(key))) !== undefined) {
      if (performance.now() - grantedAtMs > ttlMs + lateMaxMs) {
        return recorder.check(false, `${key} outlived its lease`);
      }
      await wait(250);
    }
    const lifeMs = Math.round(performance.now() - sentAtMs);
    recorder.check(lifeMs >= ttlMs, `${key} expired after only ${lifeMs} ms`);
  });
};

/** Every added job must finish with its result. No attempt may run twice, and no add may repeat. */
const runJobs: Workload = async ({ client, recorder, signal }) => {
  const queue = new Queue<number, number>(client, 'soak');
  const runs = new Map<number, { id: string; token: number }[]>();
  const worker = new Worker<number, number>(client, 'soak', ({ id, token, data }) => {
    runs.set(data, [...(runs.get(data) ?? []), { id, token }]);
    return -data;
  });
  worker.on('error', () => recorder.count('worker errors'));
  const unknownAdds = new Map<number, number>();
  await repeat(signal, 20, async number => {
    const { id } = await recorder.persist(
      'jobs',
      () => queue.add('negate', number, { maxAttempts: 100, leaseMs: 5000 }),
      () => unknownAdds.set(number, (unknownAdds.get(number) ?? 0) + 1),
    );
    const { state, result } = await until(
      `job ${id} to finish`,
      () => queue.finished(id, { waitMs: 10_000 }).catch(() => undefined),
      180_000,
    );
    recorder.check(state === 'done' && result === -number, `job ${id} is ${state} with ${result}`);
  });
  await worker.close();
  await queue.close();
  for (const [number, attempts] of runs) {
    const jobCount = new Set(attempts.map(({ id }) => id)).size;
    recorder.check(jobCount <= 1 + (unknownAdds.get(number) ?? 0), `job ${number} was added twice`);
    const tokenCount = new Set(attempts.map(({ token }) => token)).size;
    recorder.check(tokenCount === attempts.length, `an attempt of job ${number} ran twice`);
    if (attempts.length > jobCount) recorder.count('jobs with a further attempt');
  }
};

const sampleHealth: Workload = ({ soak, recorder, signal }) =>
  repeat(signal, 1000, async () => {
    const askedAtMs = performance.now();
    const view = await soak.cluster.view().catch(() => undefined);
    recorder.recordHealth(view?.health ?? 'unavailable', askedAtMs);
  });

export const workloads: readonly Workload[] = [
  incrementAndWatch,
  overwriteKeys,
  appendAndTail,
  callMachine,
  contendForLock,
  abandonLeases,
  runJobs,
  sampleHealth,
];
