import { once } from 'node:events';
import type { Etcd3 } from 'etcd3';
import { startKubeApiServer } from '../../fixtures/kube-apiserver.ts';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { buildGrpcCall, encodeField, encodePut } from '../etcd-target.ts';
import { sendAll } from '../http-load.ts';
import { readCpuTimeUs } from '../queue-targets.ts';
import { value, type Workload } from '../target.ts';
import { connectEtcd3, type EtcdSystem } from './etcd-systems.ts';
import {
  createHttpTurn,
  createLatencyTurn,
  createRateTurn,
  loadClients,
  loadSchedule,
  loneSchedule,
  onceSchedule,
  type Row,
  type Schedule,
  time,
} from './row.ts';

const key = 'bench';
const lockPrefix = 'lock/';
const lockTtlSeconds = 60;

const readCpuUs = (system: EtcdSystem) => (): number => readCpuTimeUs(system.servers);

/** V8 needs this many writes to optimize the code that runs once per log entry. */
const warmSchedule = { ...loneSchedule, warmUpCalls: 10_000, warmUpMs: 150_000 };
const coldSchedule = { ...onceSchedule, turnsPerRun: 5 };
const putsPerColdTurn = 300;

/** Returns a function that times one put at the endpoint with the given index, if there is one. */
async function connectPutter(system: EtcdSystem, scope: TeardownScope, index: number) {
  const endpoint = (await system.listEndpoints())[index];
  const client = endpoint === undefined ? undefined : connectEtcd3(scope, endpoint);
  return client && (() => time(() => client.put(key).value(value).exec()));
}

const createPutRow = (name: string, index: number, schedule: Schedule): Row<EtcdSystem> => ({
  name,
  unit: 'ms',
  schedule,
  prepare: async (system, scope) => {
    const put = await connectPutter(system, scope, index);
    return put && createLatencyTurn(readCpuUs(system), put);
  },
});

/** It must be the first row of its group. */
export const coldPutRow: Row<EtcdSystem> = {
  name: 'One put at the leader, cold',
  unit: 'ms',
  schedule: coldSchedule,
  prepare: async (system, scope) => {
    const put = await connectPutter(system, scope, 0);
    return put && createLatencyTurn(readCpuUs(system), put, putsPerColdTurn);
  },
};

/** It also warms up the servers for all later rows. */
export const leaderPutRow = createPutRow('One put at the leader, warm', 0, warmSchedule);
export const followerPutRow = createPutRow('One put at a follower', 1, loneSchedule);

export const watchRow: Row<EtcdSystem> = {
  name: 'From a put to a watcher on a follower',
  unit: 'ms',
  schedule: loneSchedule,
  prepare: async (system, scope) => {
    const [leader = '', follower] = await system.listEndpoints();
    if (follower === undefined) return undefined;
    const writer = connectEtcd3(scope, leader);
    const watcher = await connectEtcd3(scope, follower).watch().key(key).create();
    scope.teardown(() => watcher.cancel());
    return createLatencyTurn(readCpuUs(system), async () => {
      const [eventMs] = await Promise.all([
        time(() => once(watcher, 'put')),
        writer.put(key).value(value).exec(),
      ]);
      return eventMs;
    });
  },
};

/**
 * Follows the recipe of etcd's Go client, because the lock of `etcd3` does not wait. A contender
 * puts a key, waits for the deletion of its predecessor's, and then checks that its own is first.
 */
async function createContender(scope: TeardownScope, client: Etcd3, name: string, rival: string) {
  const ownKey = lockPrefix + name;
  const lease = client.lease(lockTtlSeconds);
  scope.teardown(() => lease.revoke());
  const watcher = await client
    .watch()
    .key(lockPrefix + rival)
    .create();
  scope.teardown(() => watcher.cancel());
  return {
    enqueue: () => lease.put(ownKey).value('').exec(),
    release: () => client.delete().key(ownKey).exec(),
    waitForLock: async (): Promise<void> => {
      await once(watcher, 'delete');
      const [first] = await client.getAll().prefix(lockPrefix).sort('Create', 'Ascend').keys();
      if (first !== ownKey) throw new Error(`the lock passed to ${first}, not to ${ownKey}`);
    },
  };
}

export const lockRow: Row<EtcdSystem> = {
  name: 'Lock hand-over between two clients',
  unit: 'ms',
  schedule: loneSchedule,
  prepare: async (system, scope) => {
    const [, first, second] = await system.listEndpoints();
    if (first === undefined || second === undefined) return undefined;
    let holder = await createContender(scope, connectEtcd3(scope, first), 'a', 'b');
    let waiter = await createContender(scope, connectEtcd3(scope, second), 'b', 'a');
    await holder.enqueue();
    return createLatencyTurn(readCpuUs(system), async () => {
      await waiter.enqueue();
      const [handOverMs] = await Promise.all([time(waiter.waitForLock), holder.release()]);
      [holder, waiter] = [waiter, holder];
      return handOverMs;
    });
  },
};

export const etcd3PutsRow: Row<EtcdSystem> = {
  name: 'etcd API puts, 64 callers of etcd3',
  unit: 'per second',
  schedule: { ...loadSchedule, warmUpMs: 2000 },
  prepare: async (system, scope) => {
    const [leader = ''] = await system.listEndpoints();
    const client = connectEtcd3(scope, leader);
    return createRateTurn(readCpuUs(system), loadClients, () =>
      client.put(key).value(value).exec(),
    );
  },
};

/** `etcd3` uses more CPU per put than a server, which hides differences between the systems. */
export const h2loadPutsRow: Row<EtcdSystem> = {
  name: 'etcd API puts, 64 clients of h2load',
  unit: 'per second',
  programs: ['h2load'],
  schedule: loadSchedule,
  prepare: async system => {
    const [leader] = await system.listEndpoints();
    const request = buildGrpcCall(`http://${leader}`, 'Put', encodePut(key, value));
    return createHttpTurn(system.servers, request, loadClients);
  },
};

export const h2loadRangesRow: Row<EtcdSystem> = {
  name: 'etcd API ranges, 64 clients of h2load',
  unit: 'per second',
  programs: ['h2load'],
  schedule: loadSchedule,
  prepare: async (system, scope) => {
    const [leader = '', follower] = await system.listEndpoints();
    if (follower === undefined) return undefined;
    await connectEtcd3(scope, leader).put(key).value(value);
    const request = buildGrpcCall(`http://${leader}`, 'Range', encodeField(1, Buffer.from(key)));
    return createHttpTurn(system.servers, request, loadClients);
  },
};

export const kubernetesRow: Row<EtcdSystem> = {
  name: 'Kubernetes object creation, 64 clients',
  unit: 'per second',
  programs: ['h2load', 'kube-apiserver'],
  schedule: loadSchedule,
  prepare: async (system, scope) => {
    const endpoints = await system.listEndpoints();
    if (endpoints.length === 1) return undefined;
    const flags = ['--enable-priority-and-fairness=false'];
    const { url, headers } = await startKubeApiServer(scope, endpoints, flags);
    const configMap = { metadata: { generateName: 'bench-' }, data: { value } };
    const body = Buffer.from(JSON.stringify(configMap));
    const path = '/api/v1/namespaces/default/configmaps';
    const request = { method: 'POST', url: url + path, headers, body } as const;
    return createHttpTurn(system.servers, request, loadClients);
  },
};

/** Sends a workload to each system's HTTP API. */
export const createHttpRow = (
  name: string,
  workload: Workload,
  clients = loadClients,
): Row<EtcdSystem> => ({
  name: `${name}, ${clients} clients`,
  unit: 'per second',
  programs: ['h2load'],
  schedule: loadSchedule,
  prepare: async system => {
    const request = await system.buildHttpRequest(workload);
    if (workload.type === 'read') {
      // A read of a missing key would count as a failure.
      const write = await system.buildHttpRequest({ type: 'write' });
      if (write !== undefined) await sendAll([write], { clients: 1, count: 1 });
    }
    return request && createHttpTurn([...system.servers, ...system.gateways], request, clients);
  },
});
