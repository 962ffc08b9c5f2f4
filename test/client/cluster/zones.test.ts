import test from 'ava';
import { findZoneProblems } from '../../../src/client/cluster/diagnosis/check-zones.ts';

/** Returns the findings for voters with these zones, as `CODE SERVERS`. */
function check(
  zones: readonly (string | undefined)[],
  changes: Record<string, object> = {},
): string[] {
  const members = zones.map((zone, index) => ({
    ...{ id: `n${index}`, standing: 'voter', reachable: true, fact: { zone } },
    ...changes[`n${index}`],
  }));
  return findZoneProblems(members as never).map(({ code, servers }) => `${code} ${servers}`);
}

test('doctor accepts no zones, one zone, and voters that survive the loss of any zone', t => {
  for (const zones of [[undefined, undefined, undefined], [...'aaa'], [...'abc'], [...'aabbc']])
    t.deepEqual(check(zones), []);
});

test('doctor names each zone that every majority needs', t => {
  t.deepEqual(check([...'aaabc']), ['zoneNeededForQuorum n0,n1,n2']);
  t.deepEqual(check([...'aabb']), ['zoneNeededForQuorum n0,n1', 'zoneNeededForQuorum n2,n3']);
  const nonVoter = { standing: 'nonVoter' };
  t.deepEqual(check([...'abcaa'], { n3: nonVoter, n4: nonVoter }), []);
});

test('doctor doubts a missing zone, unless the server is unreachable', t => {
  t.deepEqual(check(['a', 'b', undefined]), ['zoneDoubtful n2']);
  t.deepEqual(check(['a', 'b', undefined], { n2: { reachable: false } }), []);
});

test('doctor doubts zones that differ only in case or spaces', t => {
  t.deepEqual(check(['rome', 'Rome ', 'oslo']), ['zoneDoubtful n0,n1']);
});

test('doctor doubts a long round trip within a zone, unless a server is overloaded', t => {
  const links = ['n1', 'n2'].map(peer => ({ peer, isUp: true, roundTripMs: 200 }));
  const n0 = { telemetry: { links } };
  t.deepEqual(check([...'aabbc'], { n0 }), ['zoneDoubtful n0,n1']);
  t.deepEqual(check([...'aabbc'], { n0, n1: { fact: { zone: 'a', neededTimeoutMs: 4000 } } }), []);
});
