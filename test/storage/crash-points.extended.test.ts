import test from 'ava';
import { countCrashPoints, tryCrashPoint } from './crash-points.ts';
import { checkMetadataCrashes, checkMetadataFlips } from './metadata/metadata-crashes.ts';
import { checkReorderedCrashes } from './reordered-crashes.ts';

test('the write-ahead log recovers to a valid state after a crash at any write, fsync or rename', async t => {
  const points = await countCrashPoints();
  const violations: string[] = [];
  for (let point = 1; point <= points; point += 1)
    violations.push(...(await tryCrashPoint(point, 8)));
  t.log(`${points} crash points, each with 8 power loss outcomes and a kill`);
  t.true(points > 100);
  t.deepEqual(violations, []);
});

test('completed writes to metadata.json survive a power loss and leave its other fields unchanged', t => {
  t.deepEqual(checkMetadataCrashes(40), []);
});

test('loading a metadata.json with a flipped bit fails with recovery instructions', t => {
  t.deepEqual(checkMetadataFlips(), []);
});

test('the log survives a power loss at any step while background calls finish in any order', async t => {
  t.timeout(300_000);
  for (let seed = 1; seed <= 60; seed += 1)
    await t.notThrowsAsync(checkReorderedCrashes(seed), `replay: checkReorderedCrashes(${seed})`);
});
