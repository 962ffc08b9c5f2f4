import { etcdStatus } from '../fixtures/etcd.ts';
import { EtcdServers } from '../fixtures/etcd-servers.ts';
import type { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { buildRequests as buildEtcdRequests } from './etcd-target.ts';
import { buildRequests } from './gossip-raft-target.ts';
import type { HttpRequest } from './http-load.ts';
import type { ScaleRow } from './suites.ts';
import { readMetrics, sumOrNaN, type Workload } from './target.ts';

/** A cluster whose processes have been spawned and may not have formed yet. */
export type ScaleTarget = {
  readonly spawnedAtMs: number;
  /** The process ID of each server. Other methods identify a server by its index here. */
  readonly pids: readonly number[];
  requests(workload: Workload, server: number): readonly HttpRequest[];
  /** Returns undefined while there is no leader. */
  readStatus(): Promise<ScaleStatus | undefined>;
  /** Returns the messages that each server has sent. Undefined if the system does not count them. */
  readMessages?(): Promise<readonly { readonly heartbeats: number; readonly all: number }[]>;
};

export type ScaleStatus = {
  readonly leader: number;
  readonly term: number;
  /** Whether every server has its final role and has applied every committed entry. */
  readonly hasConverged: boolean;
};

export type StartScaleTarget = (scope: TeardownScope, row: ScaleRow) => Promise<ScaleTarget>;

export const spawnGossipRaft: StartScaleTarget = async (scope, { voters, nonVoters = 0 }) => {
  const count = voters + nonVoters;
  const cluster = await TestCluster.create(scope, { timing: 'default', count, nonVoters });
  const spawnedAtMs = performance.now();
  cluster.startGateway();
  const pids = cluster.ids.map(id => cluster.startServer(id).pid ?? 0);
  return {
    ...{ spawnedAtMs, pids },
    requests: workload => buildRequests(workload, cluster.url),
    readStatus: async () => {
      const { leader, term, commit_index: commitIndex, members } = await cluster.view();
      if (leader === null) return undefined;
      const upToDate = members.filter(member => (member.applied_index ?? 0) >= commitIndex);
      const voterCount = upToDate.filter(({ voter }) => voter).length;
      const hasConverged = upToDate.length === count && voterCount === voters;
      return { leader: cluster.ids.indexOf(leader), term, hasConverged };
    },
    readMessages: async () => {
      const read = await readMetrics(cluster.url);
      const sum = (labels: string): number =>
        sumOrNaN(read('gossip_raft_server_messages_total', labels));
      return cluster.ids.map(id => ({
        heartbeats: sum(`server="${id}",kind="heartbeat"`),
        all: sum(`server="${id}"`),
      }));
    },
  };
};

export const spawnEtcd: StartScaleTarget = async (scope, { voters }) => {
  const servers = await EtcdServers.create(voters);
  scope.teardown(() => servers.stop());
  const spawnedAtMs = performance.now();
  for (const index of servers.indexes) servers.startServer(index);
  return {
    ...{ spawnedAtMs, pids: servers.processes.map(({ pid = 0 }) => pid) },
    requests: (workload, server) => buildEtcdRequests(workload, servers.clientUrl(server)) ?? [],
    readStatus: async () => {
      const urls = servers.indexes.map(index => servers.clientUrl(index));
      const statuses = await Promise.all(urls.map(etcdStatus));
      const leader = statuses.findIndex(
        status => status && status.leader === status.header.member_id,
      );
      const { raftTerm, raftAppliedIndex } = statuses[leader] ?? {};
      if (raftTerm === undefined) return undefined;
      const hasConverged = statuses.every(status => status?.raftAppliedIndex === raftAppliedIndex);
      return { leader, term: Number(raftTerm), hasConverged };
    },
  };
};
