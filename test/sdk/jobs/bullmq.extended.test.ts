import { readFileSync } from 'node:fs';
import test from 'ava';
import { differingUsages, rejectedUsages, workingUsages } from './bullmq-usages.ts';
import { QueueFixture, testBothBackends } from './queue-fixture.ts';

const testBackends = testBothBackends(test);

/** Runs the usages concurrently, each with its own queue. */
const testUsages = (title: string, usages: typeof workingUsages): void =>
  testBackends(title, async (t, { cluster }) => {
    await Promise.all(
      Object.entries(usages).map(([name, run]) =>
        t.notThrowsAsync(run(new QueueFixture(t, cluster)), name),
      ),
    );
  });

testUsages('supported BullMQ usages give the result that BullMQ gives', workingUsages);
testUsages('BullMQ usages with another meaning here behave as documented', differingUsages);

testBackends(
  'unsupported BullMQ usages are rejected with our equivalent',
  async (t, { cluster }) => {
    await Promise.all(
      Object.entries(rejectedUsages).map(([name, [run, message]]) =>
        t.throwsAsync(run(new QueueFixture(t, cluster)), { message }, name),
      ),
    );
  },
);

test('the migration guide states the number of usages of each kind', t => {
  const [working = 0, rejected = 0, differing = 0] = [
    workingUsages,
    rejectedUsages,
    differingUsages,
  ].map(usages => Object.keys(usages).length);
  const summary = `Of ${working + rejected + differing} typical usages, ${working} work unchanged, ${rejected} throw an error that names the replacement, and ${differing} behave differently`;
  t.true(readFileSync('docs/guides/migrating-from-bullmq.md', 'utf8').includes(summary), summary);
});
