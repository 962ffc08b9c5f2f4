import assert from 'node:assert/strict';
import { runToEnd } from '../../../src/common/steps.ts';
import type { Draft } from '../../../src/machines/contract/draft.ts';
import type { JobRecord } from '../../../src/machines/jobs/job.ts';
import { jobs } from '../../../src/machines/jobs/machine.ts';
import { table as rows } from '../../../src/machines/jobs/snapshot.ts';
import type { JobsState } from '../../../src/machines/jobs/state.ts';
import type { Case } from '../../fixtures/cases.ts';
import { MachineHarness } from '../machine-harness.ts';
import { extensionCases } from './extension-cases.ts';
import { keptCases } from './kept-cases.ts';

const { add, steer } = jobs.operations;

/** Creates a harness with `count` jobs in one queue. */
function createQueue(count: number, delayMs = 0) {
  const harness = new MachineHarness([jobs]);
  const job = {
    ...{
      name: undefined,
      queue: 'q',
      type: 't',
      payload: '1' as JobRecord['payload'],
      priority: 500,
    },
    ...{ delayMs, startsAtMs: 0, ttlMs: undefined, rules: undefined, group: '', after: undefined },
  };
  harness.do(draft =>
    runToEnd(add.apply(draft, { jobs: Array.from({ length: count }, () => job) })),
  );
  return {
    stage: harness,
    table: (harness.states['jobs'] as JobsState).table,
    do: <Result extends object>(body: (draft: Draft) => Result): Result => harness.do(body),
  };
}

const idsFrom = (first: number, count: number): string[] =>
  Array.from({ length: count }, (_, index) => `j-${first + index}`);

/** Scenarios that the randomized tests are too short to reach. */
export const jobsCases: readonly Case[] = [
  ...extensionCases,
  ...keptCases,
  {
    title: 'due job timers that exceed the per-entry limit fire when the next log entry is applied',
    run: () => {
      const { stage: harness, table } = createQueue(5, 10);
      harness.nowMs = 10;
      const counts = [3, 3, 3].map(limit => {
        let count = 0;
        harness.run(draft => {
          count = jobs.timerRule.fire(draft, limit);
          return {};
        });
        return count;
      });
      assert.deepEqual(counts, [3, 2, 0]);
      assert.equal(table.countOf('ready'), 5);
    },
  },
  {
    title: 'a snapshot contains the jobs as they were when the snapshot started',
    run: () => {
      const { do: run, table } = createQueue(200);
      const captured = rows.capture(table);
      run(draft => steer.apply(draft, { action: 'cancel', ids: idsFrom(1, 200) }));
      const states = [...captured].map(row => (row as { readonly job: JobRecord }).job.state);
      assert.deepEqual(new Set(states), new Set(['ready']));
    },
  },
  {
    title: 'the oldest terminal jobs are evicted when the retention count is exceeded',
    run: () => {
      const { do: run, table, stage: harness } = createQueue(1002);
      for (const first of [1, 1001]) {
        const ids = idsFrom(first, first === 1 ? 1000 : 2);
        run(draft => steer.apply(draft, { action: 'cancel', ids }));
      }
      // Eviction waits for a grace period, so that clients can still read the results.
      assert.equal(table.size, 1002);
      harness.nowMs += 10_000;
      run(draft => ({ ended: jobs.timerRule.fire(draft, 1000) }));
      assert.equal(table.size, 1000);
      assert.deepEqual([...table.entries(0)][0]?.[0], 3);
      assert.equal((harness.states['jobs'] as JobsState).table.deadlines.firstMs, 7 * 86_400_000);
    },
  },
];
