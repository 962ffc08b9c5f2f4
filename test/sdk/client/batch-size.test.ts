import test from 'ava';
import { BatchSize } from '../../../src/sdk/client/consumers/batch-size.ts';

test('BatchSize seldom retries a size that keeps failing, and recovers once it succeeds', t => {
  const size = new BatchSize(100);
  let failures = 0;
  for (let batch = 0; batch < 1000; batch += 1) {
    if (size.value <= 30) size.recordSuccess();
    else {
      failures += 1;
      size.recordFailure(size.value);
    }
  }
  t.true(failures < 10, `${failures} failures`);
  for (let batch = 0; batch < 600; batch += 1) size.recordSuccess();
  t.is(size.value, 100);
});
