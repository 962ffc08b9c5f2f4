import test from 'ava';
import { parseConfiguration } from '../../src/config/cluster-configuration.ts';

const parse = (timing: object) =>
  parseConfiguration({ nodes: { n0: { host: 'localhost', port: 1 } }, timing });

for (const [timing, electionMs, leaseMs] of [
  [{ heartbeatMs: 250 }, 1000, 500],
  [{ heartbeatMs: 300 }, 1000, 750],
  [{ heartbeatMs: 500, electionMs: 2000 }, 2000, 1250],
  [{ heartbeatMs: 1000 }, 5000, 2500],
  [{ heartbeatMs: 400, leaseMs: 900 }, 2000, 900],
  [{ heartbeatMs: 20, electionMs: 100 }, 100, 100],
  [{ profile: 'fast', heartbeatMs: 200, electionMs: 600 }, 600, 500],
  [{ profile: 'wan', electionMs: 2000 }, 2000, 2000],
] as const) {
  test(`parseConfiguration derives an omitted election timeout or leader lease duration from ${JSON.stringify(timing)}`, t => {
    t.like(parse(timing), { configuration: { timing: { electionMs, leaseMs } } });
  });
}

test('parseConfiguration reports inconsistent timing settings on a field that the user set, never on a defaulted field', t => {
  const values = [undefined, 1, 50, 133, 251, 334, 1000, 5001, 60_000];
  const pairs = values.flatMap(heartbeatMs =>
    values.map(electionMs => ({ heartbeatMs, electionMs })),
  );
  for (const profile of ['fast', 'default', 'wan', 'classroom']) {
    for (const timing of pairs.flatMap(pair => values.map(leaseMs => ({ ...pair, leaseMs })))) {
      const parsed = parse({ profile, ...timing });
      if (parsed.type === 'valid') continue;
      t.not(timing[parsed.path[1] as keyof typeof timing], undefined, JSON.stringify(timing));
    }
  }
});
