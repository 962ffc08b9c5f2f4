import test from 'ava';
import { membersMax, votersMax } from '../../../src/common/types.ts';
import { chooseBootstrapServer } from '../../../src/consensus/membership/join.ts';
import { applyMemberChanges } from '../../../src/consensus/membership/member-changes.ts';
import { findMember, isMembershipStable } from '../../../src/consensus/state/quorum.ts';
import type { Replica } from '../../../src/consensus/state/replica.ts';
import type { Config, Effect, MemberChange } from '../../../src/consensus/state/types.ts';
import {
  applyAll,
  directoryIdFor,
  fireElectionTimer,
  makeLeader,
  nodeId,
  replica,
  stepAt,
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

const setVoter = (id: string, isVoter: boolean): MemberChange => ({
  type: 'setVoter',
  id: nodeId(id),
  isVoter,
});
const addNonVoters = (ids: readonly string[]): MemberChange[] =>
  ids.flatMap(id => [put(id), setVoter(id, false)]);
const names = (from: number, count: number): string[] =>
  Array.from({ length: count }, (_, index) => `n${from + index}`);

/** Returns the configuration of n0 to n2 with further established non-voters. */
const withNonVoters = (...ids: readonly string[]): Config => ({
  ...threeServers,
  members: [
    ...threeServers.members,
    ...ids.map(id => ({
      ...{ id: nodeId(id), address: `${id}:1`, directoryId: directoryIdFor(id) },
      ...{ hasMoved: false, isVoter: false, isLeaving: false, staysNonVoter: true },
    })),
  ],
});

/** Returns n0 as an established leader. */
function createLeader(config = threeServers): Replica {
  const server = replica({ config });
  makeLeader(server, 1000);
  for (const id of ['n1', 'n2']) acknowledge(server, 1010, id);
  applyAll(server, 1020);
  return server;
}

function getProblem(effects: readonly Effect[]): string {
  const response = firstResponse(effects);
  return response !== undefined && 'problem' in response ? (response.problem ?? '') : '';
}

const awaitedIds = (server: Replica): string[] =>
  memberIds(server, ({ directoryId }) => directoryId === undefined);

test('a non-voter that has caught up is not promoted until the operator asks for it', t => {
  const server = createLeader(withNonVoters('n3'));
  acknowledge(server, 1100, 'n3');
  t.deepEqual(voterIds(server), names(0, 3));
  t.true(server.config !== undefined && isMembershipStable(server.config));
  change(server, 1110, setVoter('n3', true));
  acknowledge(server, 1120, 'n1');
  t.deepEqual(voterIds(server), names(0, 4));
});

test('the acknowledgements of non-voters commit nothing', t => {
  const server = replica({
    config: withNonVoters('n3', 'n4'),
  });
  makeLeader(server, 1000);
  for (const id of ['n3', 'n4']) acknowledge(server, 5000, id);
  t.like(server.commit, { index: 0 });
  acknowledge(server, 5010, 'n1');
  t.like(server.commit, { index: 1 });
});

test('a non-voter does not campaign when its election timer fires', t => {
  const server = replica({ id: nodeId('n3'), config: withNonVoters('n3') });
  fireElectionTimer(server, 5000);
  t.is(server.role, 'follower');
});

test('the leader demotes one voter per configuration, each once a majority has the previous one', t => {
  const server = createLeader();
  change(server, 1100, setVoter('n1', false), setVoter('n2', false));
  t.deepEqual(voterIds(server), ['n0', 'n1', 'n2']);
  acknowledge(server, 1110, 'n1');
  t.deepEqual(voterIds(server), ['n0', 'n1'], 'n2 has not responded, so it goes first');
  acknowledge(server, 1120, 'n2');
  t.deepEqual(voterIds(server), ['n0', 'n1'], 'n2 no longer counts');
  acknowledge(server, 1130, 'n1');
  t.deepEqual(voterIds(server), ['n0']);
  t.is(server.config?.members.length, 3);
});

test('a leader that is to be demoted transfers leadership to a server that keeps its vote', t => {
  const server = createLeader();
  change(server, 1100, setVoter('n0', false), setVoter('n1', false));
  for (const nowMs of [1110, 1120]) acknowledge(server, nowMs, 'n2');
  t.deepEqual(voterIds(server), ['n0', 'n2']);
  for (const peer of server.peers.values()) peer.confirmedAt = 1120 as never;
  acknowledge(server, 1130, 'n2');
  t.deepEqual(voterIds(server), ['n0', 'n2'], 'the leader keeps its own vote');
  t.is(server.leadership?.transfer?.to, nodeId('n2'));
});

test('a demotion waits for a promotion, but not for a non-voter that has yet to start', t => {
  const server = createLeader(withNonVoters('n3'));
  change(server, 1100, ...addNonVoters(['n4']), setVoter('n3', true), setVoter('n2', false));
  acknowledge(server, 1110, 'n1');
  t.deepEqual(voterIds(server), ['n0', 'n1', 'n2']);
  acknowledge(server, 1120, 'n3');
  t.deepEqual(voterIds(server), ['n0', 'n1', 'n2', 'n3']);
  for (const id of ['n1', 'n3']) acknowledge(server, 1130, id);
  t.deepEqual(voterIds(server), ['n0', 'n1', 'n3']);
});

test('live non-voters do not make up for a lost majority of the remaining voters', t => {
  const server = createLeader(withNonVoters('n3', 'n4'));
  for (const id of ['n1', 'n3', 'n4']) acknowledge(server, 2500, id);
  t.regex(getProblem(change(server, 2510, setVoter('n1', false))), /no majority.*voters: n0, n2;/);
});

test('non-voters that are down do not block a membership change', t => {
  const server = createLeader(withNonVoters(...names(3, 5)));
  change(server, 1100, remove('n2'));
  t.deepEqual(firstResponse(acknowledge(server, 1110, 'n1')), { type: 'membersAccepted' });
});

test('45 non-voters join in one configuration and leave in one', t => {
  const server = createLeader();
  const ids = names(3, 45);
  change(server, 1100, ...addNonVoters(ids));
  acknowledge(server, 1110, 'n1');
  const version = server.config?.id.version ?? 0;
  for (const id of ids) acknowledge(server, 1120, id, freshFact(id));
  t.deepEqual(awaitedIds(server), []);
  t.is(server.config?.id.version, version + 1);
  acknowledge(server, 1130, 'n1');
  change(server, 1140, ...ids.map(remove));
  acknowledge(server, 1150, 'n1');
  t.is(server.config?.members.length, 3);
});

test('a non-voter waits only briefly for another one that does not start', t => {
  const server = createLeader();
  change(server, 1100, ...addNonVoters(['n3', 'n4']));
  acknowledge(server, 1110, 'n1');
  acknowledge(server, 1120, 'n3', freshFact('n3'));
  t.deepEqual(awaitedIds(server), ['n3', 'n4']);
  stepAt(server, 1320, { type: 'tick' });
  t.deepEqual(awaitedIds(server), ['n4']);
});

test('a non-voter whose directory is replaced stays a non-voter', t => {
  const server = createLeader(withNonVoters('n3'));
  change(server, 1100, { type: 'replace', id: nodeId('n3'), directoryId: directoryIdFor('n3') });
  acknowledge(server, 1110, 'n1');
  const directoryId = directoryIdFor('new');
  acknowledge(server, 1120, 'n3', { ...freshFact('n3'), directoryId });
  acknowledge(server, 1130, 'n1');
  acknowledge(server, 1140, 'n3', { directoryId });
  t.like(findMember(server.config, nodeId('n3')), {
    directoryId,
    isVoter: false,
    staysNonVoter: true,
  });
});

test('a member list needs a voter, and has at most 31 voters and 255 members', t => {
  const check = (...changes: readonly MemberChange[]): string => {
    const result = applyMemberChanges(threeServers, changes, nodeId('n0'));
    return result.type === 'refused' ? result.problem : 'accepted';
  };
  t.regex(check(remove('n0'), setVoter('n1', false), setVoter('n2', false)), /no voter/);
  t.regex(check(setVoter('n9', false)), /no member n9/);
  t.is(check(...names(3, votersMax - 3).map(id => put(id))), 'accepted');
  t.regex(check(...names(3, votersMax - 2).map(id => put(id))), /at most 31 voters/);
  t.is(check(...addNonVoters(names(3, membersMax - 3))), 'accepted');
  t.regex(check(...addNonVoters(names(3, membersMax - 2))), /at most 255 members/);
});

test('the voter with the lowest ID bootstraps the cluster', t => {
  const { members } = withNonVoters('a0');
  t.is(chooseBootstrapServer(members), nodeId('n0'));
});
