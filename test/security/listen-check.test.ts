import test from 'ava';
import { describeOpenRollout } from '../../src/security/listen-check.ts';
import { listenCases } from './listen-cases.ts';

for (const { title, run } of listenCases)
  test.serial(title, t => t.notThrowsAsync(async () => run()));

test('a listener warns only if it is reachable while the cluster is partly secured', t => {
  const [open, local] = [
    { host: '0.0.0.0', port: 7051 },
    { host: 'localhost', port: 7051 },
  ];
  for (const mode of ['accept', 'connect'] as const) {
    t.regex(describeOpenRollout(mode, open) ?? '', /0\.0\.0\.0:7051 has full control/);
    t.is(describeOpenRollout(mode, local), undefined);
  }
  for (const mode of ['off', 'require'] as const) t.is(describeOpenRollout(mode, open), undefined);
});
