import { once, setMaxListeners } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import type { Etcd3 } from 'etcd3';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { createFacts, type Facts } from '../../requests/scenes.ts';
import { loads, type NamedLoad } from '../../requests/table.ts';
import { times } from '../../requests/times.ts';
import { prepare } from '../../soak/neighbour/careless-client.ts';
import { residentMiB } from '../processes.ts';
import type { PutterReport } from './careless-putter.ts';
import { connectEtcd3, type EtcdSystem, startEtcd, startGossipRaft } from './etcd-systems.ts';
import { type Group, onceSchedule, type Row, type Sample } from './row.ts';
import { parseSelection, runGroups } from './run-groups.ts';

const callCount = 300;
const deadlineMs = 5000;
/** A fifth of the request table's keys, because etcd builds all 300 responses at once. */
const keyCount = 20_000;
const historyCount = 2000;
const putsPerTransaction = 125;
const memoryIntervalMs = 100;

/** Builds the scenes `keys` and `history` of the request table through the etcd API. */
async function buildScene(client: Etcd3, { scene }: NamedLoad): Promise<Facts> {
  const facts = { ...createFacts(1), keysLease: 1 };
  const { header } = await client.leaseClient.leaseGrant({ ID: facts.keysLease, TTL: 3600 });
  facts.history.keys = Number(header.revision);
  const count = scene === 'empty' ? 0 : scene === 'keys' ? keyCount : historyCount;
  const toPut = (index: number) => ({
    request_put: {
      key: Buffer.from(`${scene}/${index}`),
      value: Buffer.from(String((index * 7919) % count).padEnd(scene === 'keys' ? 16 : 4096)),
      lease: facts.keysLease,
    },
  });
  for (let first = 0; first < count; first += putsPerTransaction)
    await client.kv.txn({ success: times(putsPerTransaction, index => toPut(first + index)) });
  return facts;
}

async function startPutter(scope: TeardownScope, endpoint: string) {
  const thread = new Worker(new URL('careless-putter.js', import.meta.url), {
    workerData: endpoint,
  });
  scope.teardown(() => thread.terminate());
  await once(thread, 'message');
  return async (): Promise<PutterReport> => {
    thread.postMessage('stop');
    return (await once(thread, 'message'))[0];
  };
}

async function measure(
  system: EtcdSystem,
  scope: TeardownScope,
  load: NamedLoad,
  readsResponses: boolean,
): Promise<Sample> {
  const [leader = ''] = await system.listEndpoints();
  const client = connectEtcd3(scope, leader);
  const send = prepare(load, load.input(await buildScene(client, load)));
  const readTerm = async (): Promise<number> =>
    Number((await client.maintenance.status()).raftTerm);
  const termBefore = await readTerm();
  const stopPutter = await startPutter(scope, leader);
  let memoryMiB = 0;
  const memoryTimer = setInterval(() => {
    memoryMiB = Math.max(memoryMiB, ...system.servers.map(({ pid = 0 }) => residentMiB(pid)));
  }, memoryIntervalMs);
  scope.teardown(() => clearInterval(memoryTimer));

  const signal = AbortSignal.timeout(deadlineMs);
  setMaxListeners(0, signal);
  const etcdPort = Number(leader.split(':')[1]);
  const target = { access: undefined, grpcPort: 0, etcdPort, httpPorts: [] };
  const volley = { target, count: callCount, readsResponses, deadlineMs, signal };
  const [outcomes] = await Promise.all([
    send({ ...volley, onData: () => undefined }),
    wait(deadlineMs),
  ]);
  const { longestMs, count, failedCount } = await stopPutter();
  clearInterval(memoryTimer);
  const details = {
    'Puts of the other client': count,
    'Failed puts': failedCount,
    Elections: (await readTerm()) - termBefore,
    'Peak memory of a server, MiB': memoryMiB,
    'Careless calls that succeeded': outcomes.filter(outcome => outcome === 'ok').length,
  };
  // The other system's turn must not share the cores with the rest of this load.
  for (const { pid = 0 } of system.servers) process.kill(pid, 'SIGKILL');
  return { value: longestMs, details };
}

function createGroup(method: string, readsResponses: boolean): Group<EtcdSystem> {
  const load = loads.find(({ title }) => title === `etcd ${method}`) as NamedLoad;
  const row: Row<EtcdSystem> = {
    name: `${method}${readsResponses ? '' : ', unread'}: longest put of another client`,
    unit: 'ms',
    schedule: onceSchedule,
    prepare: (system, scope) => () => measure(system, scope, load, readsResponses),
  };
  return {
    start: async scope => [await startGossipRaft(scope), await startEtcd(scope)],
    rows: [row],
  };
}

const groups = [
  ...['KV/Range', 'KV/Put', 'KV/Txn', 'KV/DeleteRange', 'Lease/LeaseTimeToLive'].map(method =>
    createGroup(method, true),
  ),
  ...['KV/Range', 'Watch/Watch'].map(method => createGroup(method, false)),
];

/**
 * `npm run bench -- careless [--runs N] [--rows TEXT]`: sends rows of the request table 300 times at
 * once to our etcd port and to etcd, while another client writes.
 */
export async function benchCareless(...args: string[]): Promise<void> {
  await runGroups('careless', parseSelection(args, groups));
}
