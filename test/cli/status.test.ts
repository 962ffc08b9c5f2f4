import test from 'ava';
import { toStatusBody } from '../../src/api/cluster/status-body.ts';
import { describeElectionTimeout, describePriorities } from '../../src/cli/status/status.ts';

function describe(...facts: object[]): string | undefined {
  const members = facts.map((fact, index) => ({
    id: `n${index}`,
    standing: 'voter',
    figures: [],
    fact: { delayMs: 1, priority: 1, timing: { electionTimeoutMs: 1000 }, ...fact },
  }));
  const view = { leader: 'n0', members, callers: [], foreigners: [] };
  const body = toStatusBody(view as never, { clusterName: 'test', nodes: {} });
  return describePriorities(body as never)[0]?.[1];
}

test('status shows priorities that differ, and the manual transfer that overrides them', t => {
  t.is(describe({}, {}), undefined);
  t.is(describe({}, { priority: 0, relievedLeader: 'n0' }), 'n0=1, n1=0');
  t.regex(
    describe({ relievedLeader: 'n1' }, { priority: 3 }) ?? '',
    /^n0=1, n1=3; overridden by a manual transfer from n1/,
  );
});

test('status shows the election timeouts that are longer than configured', t => {
  const describeTimeouts = (...timeoutsMs: (number | null)[]) =>
    describeElectionTimeout(
      timeoutsMs.map((timeoutMs, index) => ({
        id: `n${index}`,
        election_timeout_ms: timeoutMs,
        configured_election_timeout_ms: 1000,
      })) as never,
    )[0]?.[1];
  t.is(describeTimeouts(1000, null), undefined);
  t.regex(describeTimeouts(1000, 2500, null) ?? '', /: n1=2500 ms$/);
});
