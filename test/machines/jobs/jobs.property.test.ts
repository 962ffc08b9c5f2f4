import test from 'ava';
import { jobsCases } from './jobs-cases.ts';
import { checkJobs } from './jobs-check.ts';

test('the job queue state machine matches its reference model under random operations, snapshot restores and aborted transactions', t => {
  t.is(checkJobs(100), undefined);
});

for (const { title, run } of jobsCases) test(title, t => t.notThrowsAsync(async () => run()));
