import assert from 'node:assert/strict';
import type { ClusterClient } from '../../../src/client/cluster-client.ts';
import { system, wait } from '../../../src/common/platform/system.ts';
import type { NodeId } from '../../../src/common/types.ts';
import type { Client } from '../../../src/sdk/client/client.ts';
import { GrpcTransport } from '../../../src/sdk/client/transport/grpc-transport.ts';
import { connectShippedClient } from '../../../src/simulation/clients/connect.ts';
import { createSdk } from '../../../src/simulation/clients/shipped-clients.ts';
import { withVirtualSystem } from '../../../src/simulation/clients/virtual-system.ts';
import type { SimulatedServer } from '../../../src/simulation/cluster/server.ts';
import { SimulationFailure } from '../../../src/simulation/core/failure.ts';
import { clientIds } from '../../../src/simulation/core/network.ts';
import type { Case } from '../../fixtures/cases.ts';
import { type ClusterShape, SimulatedCluster } from '../scale/simulated-cluster.ts';

/** It makes a round trip of 80 to 160 ms. */
const farFactor = 200;
export const farRoundTripMinMs = 80;
export const timeoutMs = 10_000;

export type Setting = Partial<ClusterShape> & {
  /** The server beside the client. Defaults to n1. It may also be `all` or `none`. */
  readonly near?: string;
  readonly prepare?: (cluster: SimulatedCluster) => void;
};

/** A cluster that n0 leads, with the shipped client in a distant region and one at home. */
export type Regions = {
  readonly cluster: SimulatedCluster;
  readonly near: SimulatedServer;
  readonly client: ClusterClient;
  readonly sdk: Client;
  readonly homeClient: ClusterClient;
  readonly home: Client;
};

/** Runs a script on virtual time, once the distant client knows the servers and the leader. */
export const inRegions = (
  title: string,
  { near = 'n1', prepare, ...shape }: Setting,
  script: (regions: Regions) => Promise<void>,
): Case => ({
  title,
  async run() {
    const cluster = await SimulatedCluster.start({ voters: 3, ...shape }, prepare);
    const { env, servers } = cluster;
    await withVirtualSystem(env, async () => {
      const getDelayFactor = (id: NodeId): number => ([id, 'all'].includes(near) ? 1 : farFactor);
      const distant = connectShippedClient(clientIds[0], servers, env, { getDelayFactor });
      const local = connectShippedClient(clientIds[1], servers, env);
      const [client, homeClient] = [distant.cluster, local.cluster];
      const sdk = createSdk(new GrpcTransport(client), timeoutMs);
      const home = createSdk(new GrpcTransport(homeClient), timeoutMs);
      const play = async (): Promise<void> => {
        await makeLeader(cluster, 'n0');
        await wait(3000);
        await sdk.log.read();
        await wait(3000);
        await script({
          cluster,
          near: cluster.get(near) ?? cluster.get('n1'),
          client,
          sdk,
          homeClient,
          home,
        });
      };
      await runToEnd(cluster, play()).finally(() => {
        for (const { close } of [distant, local]) close();
      });
    });
  },
});

async function runToEnd(cluster: SimulatedCluster, script: Promise<void>): Promise<void> {
  let hasEnded = false;
  void Promise.allSettled([script]).then(() => {
    hasEnded = true;
  });
  const isDone = (): boolean => {
    cluster.env.flushPromises();
    return hasEnded;
  };
  assert.ok(await cluster.run(200_000, isDone), 'the script did not end');
  await script.catch((error: unknown) => {
    throw error instanceof SimulationFailure ? assert.fail(error.message) : error;
  });
}

export async function until(what: string, isTrue: () => unknown, limitMs = 30_000): Promise<void> {
  for (const endMs = system.now() + limitMs; !(await isTrue()); await wait(5))
    assert.ok(system.now() < endMs, `waited ${limitMs} ms for ${what}`);
}

export async function makeLeader(cluster: SimulatedCluster, id: string): Promise<void> {
  const target = cluster.get(id);
  await until(`${id} to lead`, async () => {
    const leader = cluster.servers.find(({ isLeader }) => isLeader);
    if (leader === target) return true;
    leader?.process?.host.requests.transferLeadership(target.id, () => undefined);
    return await wait(500);
  });
}

/** Keeps new entries from a server, while its heartbeats pass. */
export function setLagging({ cluster, near }: Regions, isLagging: boolean): void {
  for (const { id } of cluster.servers) cluster.env.network.setDropsEntries(id, near.id, isLagging);
}

/** Returns the number of reads that a server has served. */
export function countReads({ process }: SimulatedServer): number {
  const { leaseReads, quorumReads, boundedReads, localReads } = (process ?? assert.fail()).host
    .counters;
  return leaseReads + quorumReads + boundedReads + localReads;
}

/** Ten of them make a page that the leader leaves to a nearer server. */
export const createEntries = (count: number): object[] =>
  Array.from({ length: count }, () => ({ text: 'x'.repeat(1000) }));

const dayMs = 86_400_000;

/** Gives all servers but one an age limit of a day. */
export const keepAllOn = (keeper: string): Setting => ({
  prepare({ servers }) {
    for (const server of servers)
      server.journalLimits = {
        maxBytes: undefined,
        maxAgeMs: server.id === keeper ? undefined : dayMs,
      };
  },
});

export async function alignClocks({ cluster }: Regions): Promise<void> {
  for (const server of cluster.servers)
    server.setWallClock(1e12 - (server.process ?? assert.fail()).host.host.wallNow());
  await wait(8000);
}

export async function advanceClocks({ cluster }: Regions, days: number): Promise<void> {
  for (const server of cluster.servers) server.setWallClock(days * dayMs);
  await wait(8000);
}
