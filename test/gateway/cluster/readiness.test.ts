import test from 'ava';
import type { ServerDescription } from '../../../src/client/cluster-client.ts';
import { assessServer } from '../../../src/gateway/cluster/readiness.ts';
import {
  buildDescriptions,
  type ServerOverrides,
  staleAgeMs,
} from '../../client/cluster/health-cases.ts';
import { timings } from '../../consensus/fixtures.ts';

/** Returns the status of n1, which has followed n0. */
function describe(overrides: Readonly<Record<string, ServerOverrides>> = {}): ServerDescription {
  const [, description] = buildDescriptions({ n0: {}, n1: {}, n2: {}, ...overrides });
  const telemetry = { leaders: [{ leader: 'n0' }], links: [] };
  return { ...description, telemetry } as unknown as ServerDescription;
}

const silent = { factAgeMs: staleAgeMs };
const leaderless = (timeouts: number): ServerOverrides => ({
  own: { leader: undefined, seenAgeMs: timeouts * timings.electionTimeoutMs },
});

test('a voter, a learner and a non-voter are ready', t => {
  const members = [{}, { isVoter: false }, { isVoter: false, staysNonVoter: true }];
  for (const member of members) t.is(assessServer(describe({ n1: { member } })).leader, 'n0');
});

test('a server is not ready if it was wiped, has not joined yet or has no membership', t => {
  for (const description of [
    describe({ n1: { own: { role: 'fresh' } } }),
    describe({ n1: { member: { isVoter: false, directoryId: undefined } } }),
    { ...describe(), config: undefined },
  ])
    t.throws(() => assessServer(description), { code: 'notMember', message: /n1/ });
});

test('a server is not ready while it or the leader replays, or during an upgrade from 0.1', t => {
  const replaying = { own: { isReplaying: true } };
  t.throws(() => assessServer(describe({ n1: replaying })), { code: 'replaying' });
  t.throws(() => assessServer(describe({ n0: replaying })), { code: 'noLeader' });
  t.throws(() => assessServer({ ...describe(), upgradeOutage: 'waiting' }), { code: 'level' });
});

test('health and fault tolerance come from the gossip about peers', t => {
  t.like(assessServer(describe()), { health: 'GREEN', survives: 1 });
  const cases: readonly [ServerOverrides, RegExp][] = [
    [silent, /^n2 cannot be reached$/],
    [{ own: { isReplaying: true } }, /^n2 is replaying/],
    [{ own: { isRecovering: true } }, /^n2 is recovering/],
    [{ own: { diskRoom: { roomBytes: 0, isReserveLow: false } } }, /^n2 has a full disk/],
  ];
  for (const [n2, reason] of cases) {
    const view = assessServer(describe({ n2 }));
    t.like(view, { health: 'YELLOW', survives: 0, leader: 'n0' });
    t.regex(view.reason, reason);
  }
});

test('a server stays ready during an election, but not for over three election timeouts', t => {
  const view = assessServer(describe({ n0: silent, n1: leaderless(2.9) }));
  t.like(view, { health: 'YELLOW', survives: 0, leader: 'n0' });
  t.throws(() => assessServer(describe({ n0: silent, n1: leaderless(3.1) })), { code: 'noLeader' });
});

test('a slow server stays ready for three of the election timeouts in effect', t => {
  const description = describe({ n0: { factAgeMs: 5 * staleAgeMs }, n1: leaderless(5) });
  t.notThrows(() => assessServer({ ...description, electionTimeoutMs: 2 * staleAgeMs }));
});

test('a restarted server that has never heard from a leader is not ready', t => {
  const description = { ...describe({ n0: silent, n1: leaderless(0) }), telemetry: undefined };
  t.throws(() => assessServer(description), { code: 'noLeader' });
});

test('slow gossip and silent non-voters do not degrade the health of a large cluster', t => {
  const member = { isVoter: false, staysNonVoter: true };
  const gone = { member, factAgeMs: 100 * staleAgeMs };
  const description = describe({ n2: silent, n3: gone, n4: gone, n5: gone });
  t.like(assessServer(description), { health: 'GREEN', survives: 1 });
});
