import assert from 'node:assert/strict';
import { ClusterIdentity } from '../../../src/client/connection/cluster-identity.ts';
import { createClusterId, isSuccessor } from '../../../src/common/cluster-lineage.ts';
import type { ClusterId, NodeId } from '../../../src/common/types.ts';
import { claimsReplacement, isAuthentic } from '../../../src/server/lifecycle/replacement.ts';
import type { ForeignPeer } from '../../../src/transport/peer/transport.ts';
import type { Case } from '../../fixtures/cases.ts';

const uuid = '0f8fad5b-d9cb-469f-a165-70867728950e';
const original = '7c9e6679-7425-40de-944b-e07fc1f90ae7' as ClusterId;
const first = createClusterId(original, 1.8e12, uuid);
const second = createClusterId(first, 1.9e12, uuid);
const servers = ['n0', 'n1', 'n2'];

const members = [
  { id: 'n1', address: '10.0.0.1:1', directoryId: 'd1' },
  { id: 'n2', address: '10.0.0.2:1', directoryId: undefined },
];
const answer = { server: 'n1' as NodeId, clusterId: second, address: '10.0.0.1:1', isAnswer: true };

/** Whether a server of the cluster `first` stops. */
function stops(changes: Partial<ForeignPeer>): boolean {
  const view = {
    newestConfig: { clusterId: first, members },
    peers: ['n1', 'n2'],
    identity: { listedServers: [] },
  };
  return claimsReplacement(view as never, { ...answer, ...changes });
}

/** Whether a server believes the answer, if the peer names `idOverTls` on a TLS connection. */
function believes(mode: string, idOverTls?: string): Promise<boolean> {
  const dial = { store: { current: { mode, tls: { own: {} } } }, hasToken: false };
  return isAuthentic(answer, dial as never, async () => idOverTls);
}

function adopt(identity: ClusterIdentity, ...clusterIds: readonly string[]): string {
  for (const [index, clusterId] of clusterIds.entries()) identity.record(`n${index}`, clusterId);
  identity.decide(servers, false);
  return identity.cluster.clusterId;
}

export const successorCases: readonly Case[] = [
  {
    title: 'a cluster replaces the earlier clusters of its lineage, and no others',
    run: () => {
      const sibling = createClusterId(original, 2e12, uuid);
      const withClockBehind = createClusterId(sibling, 0, uuid);
      const lineage = [original, first, second, sibling, withClockBehind];
      for (const [index, id] of lineage.entries()) {
        for (const [otherIndex, otherId] of lineage.entries())
          assert.equal(isSuccessor(id, otherId), index > otherIndex, `${id} and ${otherId}`);
        assert.equal(isSuccessor(id, uuid), false);
      }
      assert.equal(createClusterId(undefined, 1, uuid), uuid);
    },
  },
  {
    title: 'the ID of a successor is a folder name that no message truncates',
    run: () => {
      const longestId = createClusterId(createClusterId(`of-${original}`, 2e12, uuid), 2e12, uuid);
      assert.match(longestId, /^[\w-]{1,64}$/);
    },
  },
  {
    title: 'a server stops only for a successor that answers at the address of a joined member',
    run: () => {
      assert.equal(stops({}), true);
      assert.equal(stops({ clusterId: original }), false);
      assert.equal(stops({ clusterId: createClusterId(uuid, 2e12, uuid) }), false);
      assert.equal(stops({ isAnswer: false }), false);
      assert.equal(stops({ server: 'n2' as NodeId, address: '10.0.0.2:1' }), false);
      assert.equal(stops({ address: '10.0.0.9:1' }), false);
    },
  },
  {
    title: 'a secured server stops only for an answer that it has received over TLS',
    run: async () => {
      for (const mode of ['off', 'connect', 'require']) assert.equal(await believes(mode), true);
      assert.equal(await believes('accept'), false);
      assert.equal(await believes('accept', original), false);
      assert.equal(await believes('accept', second), true);
    },
  },
  {
    title: 'a client prefers the newest successor to a majority, until its server is gone',
    run: () => {
      const identity = new ClusterIdentity('name');
      assert.equal(adopt(identity, original, original, original), original);
      assert.equal(adopt(identity, first, original, original), first);
      assert.equal(adopt(identity, second, first, first), second);
      assert.equal(adopt(identity, original, original, original), original);
    },
  },
  {
    title: 'a client finds a successor that was recovered from a non-voter',
    run: () => {
      const identity = new ClusterIdentity('name');
      adopt(identity, original, original, original);
      identity.record('n3', first);
      identity.decide(servers, false, [...servers, 'n3']);
      assert.equal(identity.cluster.clusterId, first);
    },
  },
  {
    title: 'a client ignores a copy at the address of a member that has not joined',
    run: () => {
      const identity = new ClusterIdentity('name');
      identity.record('n2', first);
      for (const server of ['n0', 'n1']) identity.record(server, original, members as never);
      identity.decide(servers, false);
      assert.equal(identity.cluster.clusterId, original);
      // The address is corrected, and the member joins before the client polls it again.
      assert.equal(adopt(identity, original, original), original);
    },
  },
];
