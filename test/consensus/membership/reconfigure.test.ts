import test from 'ava';
import { leaseRemainingMs } from '../../../src/consensus/reads/leader-lease.ts';
import type { Replica } from '../../../src/consensus/state/replica.ts';
import {
  applyAll,
  at,
  directoryIdFor,
  fact,
  makeLeader,
  monotonicMs,
  nodeId,
  persistAll,
  receiveFacts,
  replica,
  threeServers,
} from '../fixtures.ts';
import {
  acknowledge,
  change,
  firstResponse,
  freshFact,
  memberIds,
  put,
  remove,
  voterIds,
} from './leader-fixtures.ts';

/** Returns n0 as a leader that has committed an entry of its term with both followers. */
function establishedLeader(): Replica {
  const server = replica();
  makeLeader(server, 1000);
  acknowledge(server, 1010, 'n1');
  acknowledge(server, 1010, 'n2');
  applyAll(server, 1020);
  return server;
}

test('a newly elected leader sets the term of the membership configuration to its own term', t => {
  const server = establishedLeader();
  t.deepEqual(server.config?.id, { term: server.term, version: 1 });
});

test('a membership change is acknowledged only once a majority has the new configuration', t => {
  const server = establishedLeader();
  t.is(firstResponse(change(server, 1100, put('n3'))), undefined);
  t.deepEqual(
    memberIds(server, ({ directoryId }) => directoryId === undefined),
    ['n3'],
  );
  t.deepEqual(firstResponse(acknowledge(server, 1110, 'n1')), { type: 'membersAccepted' });
});

test('an added server becomes a learner, then a voter once it has caught up', t => {
  const server = establishedLeader();
  change(server, 1100, put('n3'));
  acknowledge(server, 1110, 'n1');
  acknowledge(server, 1115, 'n3', { ...freshFact('n3'), configId: threeServers.id });
  t.is(server.config?.members.at(-1)?.directoryId, undefined, 'n3 has an older configuration');
  acknowledge(server, 1120, 'n3', freshFact('n3'));
  t.is(server.config?.members.at(-1)?.directoryId, directoryIdFor('n3'));
  t.deepEqual(voterIds(server), ['n0', 'n1', 'n2']);
  acknowledge(server, 1130, 'n1');
  acknowledge(server, 1140, 'n3', { durable: at(0, 0) });
  t.deepEqual(voterIds(server), ['n0', 'n1', 'n2'], 'n3 has no entries yet');
  acknowledge(server, 1150, 'n3');
  t.deepEqual(voterIds(server), ['n0', 'n1', 'n2', 'n3']);
});

test('the leader neither admits an added server nor promotes it to voter until the server supports the cluster’s feature level', t => {
  const server = establishedLeader();
  applyAll(server, 1050, 2);
  change(server, 1100, put('n3'));
  acknowledge(server, 1110, 'n1', { commandLevel: 2 });
  acknowledge(server, 1120, 'n3', freshFact('n3'));
  t.is(server.config?.members.at(-1)?.directoryId, undefined, 'n3 could not read the log');
  acknowledge(server, 1125, 'n3', { ...freshFact('n3'), commandLevel: 2 });
  t.is(server.config?.members.at(-1)?.directoryId, directoryIdFor('n3'));
  acknowledge(server, 1130, 'n1', { commandLevel: 2 });
  acknowledge(server, 1150, 'n3', { commandLevel: 1 });
  t.deepEqual(voterIds(server), ['n0', 'n1', 'n2']);
  acknowledge(server, 1160, 'n3', { commandLevel: 2 });
  t.deepEqual(voterIds(server), ['n0', 'n1', 'n2', 'n3']);
});

test('the leader removes two voters one at a time, waiting until a majority has each configuration before creating the next', t => {
  const server = establishedLeader();
  change(server, 1100, remove('n1'), remove('n2'));
  t.deepEqual(voterIds(server), ['n0', 'n1', 'n2']);
  acknowledge(server, 1110, 'n2');
  t.deepEqual(voterIds(server), ['n0', 'n2'], 'one at a time');
  acknowledge(server, 1120, 'n2', { configId: { term: server.term, version: 2 } });
  t.deepEqual(voterIds(server), ['n0', 'n2'], 'n2 lacks the new configuration');
  acknowledge(server, 1130, 'n2');
  t.deepEqual(voterIds(server), ['n0']);
});

test('a membership change waits until an entry of the leader’s term commits', t => {
  const server = replica();
  makeLeader(server, 1000);
  change(server, 1100, put('n3'));
  acknowledge(server, 1110, 'n1', { durable: at(0, 0) });
  t.is(server.config?.members.length, 3);
  acknowledge(server, 1120, 'n1');
  t.is(
    server.config?.members.length,
    3,
    'the no-op has committed, and the change follows in the next step',
  );
  acknowledge(server, 1130, 'n1');
  t.is(server.config?.members.length, 4);
});

test('the leader refuses a membership change that would leave no reachable majority, remove all voters or reuse a member’s address', t => {
  const server = establishedLeader();
  // n2 is silent from now on.
  acknowledge(server, 2500, 'n1');
  const outcome = firstResponse(change(server, 2501, remove('n1')));
  t.is(outcome?.type, 'refused');
  t.regex(
    outcome !== undefined && 'problem' in outcome ? outcome.problem : '',
    /voters: n0, n2; reachable voters: n0\)/,
  );
  t.is(
    firstResponse(change(server, 2502, remove('n0'), remove('n1'), remove('n2')))?.type,
    'refused',
  );
  t.is(
    firstResponse(change(server, 2503, put('n9', 'n1:1')))?.type,
    'refused',
    'n1 has the address',
  );
  t.is(
    firstResponse(change(server, 2504, remove('n9')))?.type,
    'membersAccepted',
    'n9 is not a member',
  );
  t.deepEqual(voterIds(server), ['n0', 'n1', 'n2']);
});

test('a leader that is being removed transfers leadership before the voters change', t => {
  const server = establishedLeader();
  change(server, 1100, remove('n0'));
  acknowledge(server, 1110, 'n1');
  t.is(server.leadership?.transfer?.to, undefined, 'no link was ever confirmed');
  const { peers } = server;
  for (const peer of peers.values()) peer.confirmedAt = monotonicMs(1110);
  acknowledge(server, 1120, 'n1');
  t.is(server.leadership?.transfer?.to, nodeId('n1'));
  t.deepEqual(voterIds(server), ['n0', 'n1', 'n2']);
});

test('a membership change invalidates the leader lease until a majority confirms the next heartbeat round', t => {
  const server = establishedLeader();
  t.true(leaseRemainingMs(server, monotonicMs(1020)) > 0);
  change(server, 1100, put('n3'));
  t.is(leaseRemainingMs(server, monotonicMs(1100)), 0);
  acknowledge(server, 1110, 'n1');
  t.true(
    leaseRemainingMs(server, monotonicMs(1110)) > 0,
    'a round of the new configuration was seen',
  );
});

test('replacing a follower removes it from the voters, and the leader then admits it from a new data directory but not the old one', t => {
  const server = establishedLeader();
  const directoryId = directoryIdFor('n2');
  change(server, 1100, { type: 'replace', id: nodeId('n2'), directoryId });
  t.deepEqual(voterIds(server), ['n0', 'n1']);
  acknowledge(server, 1110, 'n1');
  acknowledge(server, 1120, 'n2');
  t.is(server.facts.get(nodeId('n2')), undefined, 'facts from the old directory are ignored');
  acknowledge(server, 1130, 'n2', { ...freshFact('n2'), directoryId: 'another' as never });
  t.is(server.config?.members.at(-1)?.directoryId, 'another' as never);
  const replaceLeaderChange = {
    type: 'replace',
    id: nodeId('n0'),
    directoryId: directoryIdFor('n0'),
  } as const;
  acknowledge(server, 1140, 'n1');
  t.is(
    firstResponse(change(server, 1150, replaceLeaderChange))?.type,
    'refused',
    'the leader cannot be replaced',
  );
});

test('a deposed leader reports an unknown outcome for a pending membership change', t => {
  const server = establishedLeader();
  change(server, 1100, put('n3'));
  const effects = receiveFacts(server, 1110, fact('n1', { term: server.term + 1, sequence: 5000 }));
  t.like(firstResponse(effects), { type: 'refused', reason: 'deposed' });
  t.like(firstResponse(change(server, 1120, put('n4'))), { type: 'refused', reason: 'notLeader' });
  persistAll(server, 1130);
});
