import test from 'ava';
import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import { getState } from '../../../src/machines/contract/draft.ts';
import { listJobs } from '../../../src/machines/jobs/queries.ts';
import { jobsSlot } from '../../../src/machines/jobs/state.ts';
import { addJob, newJob } from '../../fixtures/state-fillers.ts';
import { followerContext } from '../machine-harness.ts';
import { LogHarness } from '../runtime/log-harness.ts';

test('the pages of a small queue are full and in creation order, beside a large queue', t => {
  const log = new LogHarness();
  log.state.level = supportedFeatureLevel;
  log.open();
  const queue = 'reports';
  log.do(addJob('delayed', { queue, delayMs: 60_000 }));
  log.do({
    op: 'jobs.add',
    jobs: Array.from({ length: 10_000 }, (_, index) => newJob(`job-${index}`)),
  });
  log.do(addJob('ready', { queue }), addJob('urgent', { queue, priority: 5 }));
  const list = (from: { line: number; place: number }) => {
    const filter = { queue, state: undefined, type: undefined, worker: undefined, from, limit: 2 };
    return listJobs.execute?.(getState(log.state.states, jobsSlot), filter, followerContext);
  };
  const first = list({ line: 0, place: 0 });
  const second = first?.next && list(first.next);
  t.deepEqual(
    [first, second].map(page => page?.jobs.map(({ name }) => name)),
    [['delayed', 'ready'], ['urgent']],
  );
  t.is(second?.next, undefined);
});
