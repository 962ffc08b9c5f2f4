import { fileURLToPath } from 'node:url';
import { Etcd3, type IOptions } from 'etcd3';
import { EtcdApiCluster } from '../../fixtures/etcd-api-cluster.ts';
import { EtcdServers } from '../../fixtures/etcd-servers.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { startProgram } from '../../fixtures/programs.ts';
import { buildRelease, type Release } from '../../fixtures/release-build.ts';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { singlePut } from '../bursts.ts';
import { buildRequests as buildEtcdRequests } from '../etcd-target.ts';
import { buildRequests } from '../gossip-raft-target.ts';
import type { HttpRequest } from '../http-load.ts';
import { createTempDirectory } from '../queue-targets.ts';
import type { Workload } from '../target.ts';
import type { Processes } from './row.ts';

/** Three servers that speak the etcd API. The floor accepts only puts, at its leader. */
export type EtcdSystem = {
  readonly name: string;
  readonly servers: Processes;
  /** The separate processes that serve `buildHttpRequest`'s requests. */
  readonly gateways: Processes;
  /** Returns HOST:PORT of the leader and then of each follower that serves clients. */
  listEndpoints(): Promise<readonly string[]>;
  buildHttpRequest(workload: Workload): Promise<HttpRequest | undefined>;
};

/** Returns an `etcd3` client of one endpoint. */
export function connectEtcd3(
  scope: TeardownScope,
  endpoint: string,
  options: Partial<IOptions> = {},
): Etcd3 {
  // Clients would otherwise share one connection.
  const grpcOptions = {
    'grpc.use_local_subchannel_pool': 1,
    'grpc.max_receive_message_length': -1,
  };
  const client = new Etcd3({ hosts: `http://${endpoint}`, grpcOptions, ...options });
  scope.teardown(() => client.close());
  return client;
}

const putFirst = (first: string, all: readonly string[]): readonly string[] => [
  first,
  ...all.filter(other => other !== first),
];

/** Starts this build, or a release. */
export async function startGossipRaft(
  scope: TeardownScope,
  release?: Release,
): Promise<EtcdSystem> {
  const api = await EtcdApiCluster.start(scope, {}, release && buildRelease(release).main);
  const { cluster } = api;
  return {
    name: release ?? 'Gossip-Raft',
    servers: cluster.ids.map(id => cluster.process(id)),
    gateways: [cluster.process('client')],
    listEndpoints: async () => putFirst(await api.leaderEndpoint(), api.endpoints),
    buildHttpRequest: async workload => buildRequests(workload, cluster.url)[0],
  };
}

export async function startEtcd(scope: TeardownScope): Promise<EtcdSystem> {
  const etcd = await EtcdServers.start();
  scope.teardown(() => etcd.stop());
  await etcd.waitUntilHealthy();
  const getEndpoint = (index: number): string => new URL(etcd.clientUrl(index)).host;
  return {
    name: 'etcd',
    servers: etcd.processes,
    gateways: [],
    listEndpoints: async () =>
      putFirst(getEndpoint(await etcd.leader()), etcd.indexes.map(getEndpoint)),
    buildHttpRequest: async workload =>
      buildEtcdRequests(workload, etcd.clientUrl(await etcd.leader()))?.[0],
  };
}

export async function startFloor(scope: TeardownScope): Promise<EtcdSystem> {
  const program = fileURLToPath(new URL('../floor-server.js', import.meta.url));
  const folder = createTempDirectory(scope);
  const start = async (role: string, ports: readonly number[]) => {
    const server = startProgram(scope, [
      process.execPath,
      program,
      role,
      folder,
      ...ports.map(String),
    ]);
    await server.waitFor(/ready/);
    return server.child;
  };
  const ports = await freePorts(4);
  const [httpPort, grpcPort, ...followerPorts] = ports;
  const followers = await Promise.all(followerPorts.map(port => start('follower', [port])));
  return {
    name: 'floor',
    servers: [await start('leader', ports), ...followers],
    gateways: [],
    listEndpoints: async () => [`127.0.0.1:${grpcPort}`],
    buildHttpRequest: async workload =>
      workload === singlePut
        ? buildRequests(workload, `http://127.0.0.1:${httpPort}`)[0]
        : undefined,
  };
}
