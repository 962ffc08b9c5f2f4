import test from 'ava';
import { mergeViews } from '../../../src/client/cluster/cluster-view.ts';
import { formatHealth } from '../../../src/client/cluster/health.ts';
import { buildView, healthCases, staleAgeMs } from './health-cases.ts';

for (const [title, overrides, health, reason, survives] of healthCases) {
  test(`cluster health status: ${title}`, t => {
    const view = buildView(overrides);
    t.is(view.health, health, view.reason);
    t.regex(view.reason, reason);
    t.is(view.survives, survives);
    t.true(formatHealth(view).startsWith(`${health}: ${view.reason}`));
  });
}

test('formatHealth states how many more server failures the cluster can tolerate', t => {
  const healthyView = buildView({ n0: {}, n1: {}, n2: {} });
  t.is(formatHealth(healthyView), 'GREEN: all 3 servers are healthy; 1 may fail');
  const degradedView = buildView({
    n0: {},
    n1: {},
    n2: { factAgeMs: staleAgeMs, isReachable: false },
  });
  t.is(formatHealth(degradedView), 'YELLOW: n2 cannot be reached; no more server may fail');
  t.regex(formatHealth({ ...degradedView, survives: 1 }), /; 1 more server may fail$/);
});

test('the health report lists a pending membership change once, even if several servers report it', t => {
  const openChanges = ['the configuration file wants n3 removed: refused, there is no majority'];
  const { changes } = buildView({ n0: { openChanges }, n1: { openChanges }, n2: {} });
  t.deepEqual(changes, [`${openChanges[0]} (reported by n0, n1)`]);
});

test('the health report names the servers that block a pending member removal', t => {
  const leaving = { isLeaving: true };
  const blockedView = buildView({ n0: {}, n1: { member: leaving }, n2: { factAgeMs: staleAgeMs } });
  t.deepEqual(blockedView.changes, ['n1 will be removed once n2 can reach the leader']);
  t.deepEqual(buildView({ n0: {}, n1: { member: leaving }, n2: {} }).changes, ['n1 is leaving']);
});

test('non-voters are healthy members that add no fault tolerance, and a demotion is a pending change', t => {
  const member = { isVoter: false, staysNonVoter: true };
  const view = buildView({ n0: {}, n1: { member }, n2: { member } });
  t.is(formatHealth(view), 'GREEN: 1 voter and 2 non-voters are healthy; no server may fail');
  t.deepEqual(view.changes, []);
  const down = { member, factAgeMs: 600_000, isReachable: false };
  t.like(buildView({ n0: {}, n1: down, n2: down }), {
    health: 'YELLOW',
    reason: 'n1, n2 cannot be reached',
  });
  const demotion = buildView({ n0: {}, n1: { member: { staysNonVoter: true } }, n2: {} });
  t.deepEqual(demotion.changes, ['n1 is being demoted']);
});

test("the health report asks to upgrade a joining server that does not support the cluster's feature level (command format version)", t => {
  const notStarted = { isVoter: false, directoryId: undefined };
  const outdatedJoinerView = buildView({
    n0: { commandLevel: 2 },
    n1: {},
    n2: { member: notStarted },
  });
  t.deepEqual(outdatedJoinerView.changes, [
    'n2 was added, but supports only feature level 1 and the cluster uses level 2: ' +
      'upgrade that server',
  ]);
  const sameLevelView = buildView({ n0: { commandLevel: 1 }, n1: {}, n2: { member: notStarted } });
  t.deepEqual(sameLevelView.changes, ['n2 was added: waiting for it to start at localhost:2']);
});

test('mergeViews reports RED health and an unknown membership status for every server when no server responds', t => {
  const servers = ['n0', 'n1'].map((id, index) => ({ id, host: 'localhost', port: 1 + index }));
  const { health, reason, members } = mergeViews(servers, []);
  t.is(health, 'RED');
  t.is(reason, 'there is no leader; n0, n1 cannot be reached');
  t.deepEqual(
    members.map(({ standing }) => standing),
    ['unknown', 'unknown'],
  );
});

test('a replaying follower degrades health, and a replaying leader makes the cluster unavailable', t => {
  const replaying = { own: { isReplaying: true } };
  const view = buildView({ n0: {}, n1: replaying, n2: {} });
  t.like(view, { health: 'YELLOW', reason: 'n1 is replaying the log', survives: 0 });
  t.is(buildView({ n0: replaying, n1: {}, n2: {} }).health, 'RED');
});

test('a stalled disk makes the cluster unavailable only if a majority needs it', t => {
  const n0 = { own: { isDiskStalled: true } };
  t.is(buildView({ n0, n1: {}, n2: {} }).health, 'YELLOW');
  t.is(buildView({ n0, n1: {}, n2: { factAgeMs: staleAgeMs, isReachable: false } }).health, 'RED');
});

test('a slow server counts as following for as long as the timeout that it needs', t => {
  const assess = (factAgeMs: number): string =>
    buildView({ n0: {}, n1: { factAgeMs, own: { neededTimeoutMs: 5000 } }, n2: {} }).health;
  t.deepEqual([4000, 6000].map(assess), ['GREEN', 'YELLOW']);
  const n1 = { factAgeMs: 4000, own: { neededTimeoutMs: 5000 }, isReachable: false };
  t.is(buildView({ n0: {}, n1, n2: {} }).survives, 0);
});
