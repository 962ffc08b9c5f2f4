import test from 'ava';
import { tryAllCrashPoints } from './crash-points.ts';
import { checkMetadataCrashes, checkMetadataFlips } from './metadata/metadata-crashes.ts';

test('the log recovers to a valid state after a crash at any write, sync or rename', async t => {
  const { points, violations } = await tryAllCrashPoints(8);
  t.log(`${points} crash points, each with 8 power loss outcomes and a kill`);
  t.true(points > 100);
  t.deepEqual(violations, []);
});

test('completed metadata writes survive a power loss and leave other fields unchanged', t => {
  t.deepEqual(checkMetadataCrashes(40), []);
});

test('corrupt metadata is rejected with recovery instructions', t => {
  t.deepEqual(checkMetadataFlips(), []);
});
