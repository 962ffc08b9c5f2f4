import { once } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import ledger from '../../compatibility/ledger-machine.ts';
import { runBullJobs, runJobs, runSteps } from './job-workloads.ts';
import { appendAndTail, trimPrefixes } from './journal-workload.ts';
import { ExactCounter } from './recorder.ts';
import { followNumbers, padding, repeat, type Workload } from './workload.ts';

const incrementAndWatch: Workload = async ({ client, pinnedClient, recorder, signal }) => {
  const counter = new ExactCounter('key increments', recorder);
  const watches = [client, pinnedClient].map(({ kv }) => kv.text().watch({ key: 'counter' }));
  await Promise.all(watches.map(({ ready }) => ready));
  const followers = watches.map(watch =>
    followNumbers('watch events', watch, ({ value }) => Number(value), recorder),
  );
  await repeat(signal, 20, () => counter.increment(() => client.kv.increment('counter')));
  for (const awaitLast of followers) await awaitLast(counter.value);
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

const sendCarelessly: Workload = async ({ soak: { cluster }, recorder, signal }) => {
  const access = { ca: cluster.security.ca, token: cluster.security.adminToken };
  const workerData = { access, grpcPort: 0, etcdPort: 0, httpPorts: [cluster.gatewayPort] };
  const thread = new Worker(new URL('careless-thread.js', import.meta.url), { workerData });
  thread.on('message', (outcomes: string[]) => {
    recorder.count('careless volleys');
    for (const outcome of outcomes) recorder.count(`careless requests: ${outcome}`);
  });
  // This rejects if the thread fails.
  await Promise.race([once(thread, 'exit'), once(signal, 'abort')]);
  recorder.check(signal.aborted, 'the careless client stopped early');
  await thread.terminate();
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
  trimPrefixes,
  callMachine,
  contendForLock,
  abandonLeases,
  runJobs,
  runBullJobs,
  runSteps,
  sendCarelessly,
  sampleHealth,
];
