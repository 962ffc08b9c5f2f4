import test from 'ava';
import { ClusterIdentity } from '../../../src/client/connection/cluster-identity.ts';

const servers = ['n0', 'n1', 'n2'];

test('the client adopts the cluster ID that a majority of servers report, even if the first reply has a different ID', t => {
  const identity = new ClusterIdentity('name');
  t.deepEqual(identity.cluster, { clusterName: 'name', clusterId: '' });
  identity.record('n1', 'other');
  t.false(identity.decide(servers, false), 'the first response is not a majority');
  identity.record('n0', 'ours');
  identity.record('n2', 'ours');
  t.true(identity.decide(servers, false));
  t.is(identity.cluster.clusterId, 'ours');
});

test('the client treats a cluster ID from a minority of servers as provisional, and a majority can correct it', t => {
  const identity = new ClusterIdentity('name');
  identity.record('n1', 'other');
  t.true(identity.decide(servers, true));
  t.is(identity.cluster.clusterId, 'other');
  identity.record('n0', 'ours');
  t.false(identity.decide(servers, true), 'a tie changes nothing');
  identity.record('n2', 'ours');
  t.true(identity.decide(servers, true));
  t.is(identity.cluster.clusterId, 'ours');
});

test('when choosing the cluster ID, the client ignores replies from servers that are no longer in its server list', t => {
  const identity = new ClusterIdentity('name');
  identity.record('n7', 'old');
  identity.record('n8', 'old');
  identity.record('n0', 'ours');
  identity.record('n1', 'ours');
  t.true(identity.decide(servers, false));
  t.is(identity.cluster.clusterId, 'ours');
});
