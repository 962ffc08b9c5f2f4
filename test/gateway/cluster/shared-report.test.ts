import test from 'ava';
import { shareReport } from '../../../src/gateway/cluster/shared-report.ts';

test('300 concurrent requests of a gateway share one report, and another gateway makes its own', async t => {
  let count = 0;
  const report = shareReport(4, async () => {
    count += 1;
    return count;
  });
  const [first, second] = [{ gatewayClient: {} }, { gatewayClient: {} }];
  const reports = Array.from({ length: 300 }, () => report({ ...first } as never));
  t.deepEqual(new Set(await Promise.all(reports)), new Set([1]));
  t.deepEqual(await Promise.all([report(first as never), report(second as never)]), [2, 3]);
});
