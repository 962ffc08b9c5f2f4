import assert from 'node:assert/strict';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { featureLevels, supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import type { Deduplication } from '../../../src/machines/jobs/deduplication.ts';
import { logMaxLines } from '../../../src/machines/jobs/job-log.ts';
import { jobs } from '../../../src/machines/jobs/machine.ts';
import type { JobsState } from '../../../src/machines/jobs/state.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import { changesAfter } from '../../../src/machines/runtime/query.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import {
  requiredFeatureLevel,
  singleOperation,
} from '../../../src/machines/runtime/transaction.ts';
import type { Case } from '../../fixtures/cases.ts';
import { addJob, claimJobs, newJob } from '../../fixtures/state-fillers.ts';
import { DifferentialLog } from '../differential-log.ts';
import { followerContext } from '../machine-harness.ts';

/** A log in which a worker holds the job `a`. */
function createLog() {
  const differential = new DifferentialLog();
  differential.apply(encodeCommand({ type: 'openSession', nonce: '' }));
  differential.apply(encodeCommand({ type: 'raiseLevel', level: supportedFeatureLevel }));
  let sequence = 0;
  const run = (...success: Operation[]): void => {
    sequence += 1;
    assert.equal(differential.run([{ compare: [], success, failure: [] }], sequence), undefined);
  };
  const getJobs = () => differential.states['jobs'] as JobsState;
  run(addJob('a'), claimJobs('claim', 1));
  const claim = { id: 'a', token: getJobs().table.find('a')?.run.token ?? 0 };
  const report = (progress: string): Operation => ({
    op: 'jobs.settle',
    words: [{ type: 'heartbeat', ...claim, progress: encodeUtf8(progress) }],
  });
  return { differential, run, getJobs, claim, report };
}

const addOnce = (deduplication: Deduplication, fields = {}): Operation => ({
  op: 'jobs.addDeduplicated',
  jobs: [{ ...newJob('', fields), name: undefined, deduplication }],
});

export const extensionCases: readonly Case[] = [
  {
    title: 'progress advances the event cursor only from the feature level that introduced it',
    run: () => {
      const counts = [featureLevels.jobExtensions - 1, featureLevels.jobExtensions].map(level => {
        const { differential, getJobs, report } = createLog();
        differential.log.state.level = level;
        const { end } = getJobs().events;
        differential.log.entry([{ sequence: 2, transaction: singleOperation(report('1')) }], {
          session: 1,
        });
        return getJobs().events.end - end;
      });
      assert.deepEqual(counts, [0, 1]);
      const operation = addOnce({ id: 'x', mode: 'unfinished', windowMs: 0 });
      assert.equal(requiredFeatureLevel(singleOperation(operation)), featureLevels.jobExtensions);
    },
  },
  {
    title: 'only the detailed job feed has progress events, and both feeds share their cursors',
    run: () => {
      const { differential, run, claim, report } = createLog();
      run(report('50'), { op: 'jobs.finish', ...claim, result: encodeUtf8('7') });
      const from = { cursor: 2, maxBytes: 1000 };
      const filter = { queue: undefined, id: undefined };
      const { states } = differential;
      const plain = changesAfter(states, 'jobs', from, filter, followerContext);
      const detailed = changesAfter(states, 'jobs.details', from, filter, followerContext);
      assert.deepEqual(
        plain.changes.map(({ place, state }) => [place, state]),
        [[4, 'done']],
      );
      assert.deepEqual(
        detailed.changes.map(({ place, progress, result }) => [place, progress, result]),
        [
          [3, '50', undefined],
          [4, undefined, '7'],
        ],
      );
    },
  },
  {
    title: 'retained job events hold at most 4 MiB of progress values',
    run: () => {
      const { run, getJobs, report } = createLog();
      const reports = Array.from({ length: 500 }, () => report('1'.repeat(4096)));
      for (let round = 0; round < 5; round += 1) run(...reports);
      const { length } = getJobs().events;
      assert.ok(length >= 512 && length <= 1025, `${length} events`);
    },
  },
  {
    title: 'a job log keeps its newest lines, counts the dropped ones and survives a snapshot',
    run: () => {
      const { differential, run, getJobs, claim } = createLog();
      const lines = Array.from({ length: logMaxLines }, (_, index) => encodeUtf8(`${index}`));
      run(
        { op: 'jobs.log', ...claim, lines },
        { op: 'jobs.log', ...claim, lines: lines.slice(0, 2) },
      );
      differential.log.restart();
      const [[, log] = []] = getJobs().logs.entries();
      assert.deepEqual(
        [log?.dropped, log?.lines.length, log?.lines[0]?.text],
        [2, logMaxLines, '2'],
      );
    },
  },
  {
    title: 'logs and deduplication IDs count towards the memory quota until they are freed',
    run: () => {
      const { differential, run, getJobs, claim } = createLog();
      const before = jobs.memoryBytes(getJobs());
      run({ op: 'jobs.log', ...claim, lines: [encodeUtf8('x'.repeat(4000))] });
      assert.ok(jobs.memoryBytes(getJobs()) > before + 4000);
      run(addOnce({ id: 'x', mode: 'throttle', windowMs: 1000 }, { queue: 'other' }));
      const id = `j-${getJobs().deduplication.get('other', 'x')?.job}`;
      run({ op: 'jobs.finish', ...claim, result: undefined }, { op: 'jobs.delete', id: 'a' });
      run({ op: 'jobs.delete', id });
      assert.ok(jobs.memoryBytes(getJobs()) > 0, 'a throttle window outlives its job');
      assert.notEqual(jobs.timerRule.nextMs(getJobs(), { nowMs: 0, wallMs: 0 }), undefined);
      differential.log.wallMs += 1000;
      run();
      assert.equal(jobs.memoryBytes(getJobs()), 0);
    },
  },
  {
    title: 'a job that is cancelled on arrival does not keep its deduplication ID',
    run: () => {
      const { run, getJobs } = createLog();
      run({ op: 'jobs.steer', action: 'cancel', ids: ['a'] });
      const after = { ids: ['a'], ifDead: 'cancel' };
      run(addOnce({ id: 'x', mode: 'unfinished', windowMs: 0 }, { after }));
      assert.equal(getJobs().deduplication.size, 0);
    },
  },
];
