import test from 'ava';
import { forkCorruptionTrials } from '../corruption/fork-trials.ts';

/** A fixed sample of the trials. `npm run damage` runs all of them. */
const trialsMax = 40;
const seed = 1;

test('a server with corrupt files repairs itself or gives an actionable error, and no write is lost', async t => {
  t.timeout(300_000);
  let count = 0;
  const problems = await forkCorruptionTrials({ seed, count: trialsMax }, () => {
    count += 1;
  });
  t.deepEqual(problems, [], `npm run damage -- ${trialsMax} ${seed}`);
  t.true(count >= trialsMax);
});
