import { count } from '../../common/codec/codecs.ts';
import { keptAsOne, machine, noLeases, operation } from '../contract/machine.ts';
import { add } from './add.ts';
import { countMany, steer, steerMany } from './admin-operations.ts';
import { configure } from './configure.ts';
import { jobStates } from './job.ts';
import { endWhatIsDue } from './lifecycle.ts';
import { queueSettingsBytes } from './memory.ts';
import { changes, claimed, get, newest, page, parents, queues, workers } from './queries.ts';
import { configured, events, table } from './snapshot.ts';
import { type JobsState, jobsSlot, usualBytesMax } from './state.ts';
import { claim, finish, heldBy, holds, settle } from './worker-operations.ts';

/** Sets the total size limit for jobs. The leader proposes the value from its configuration. */
const limit = operation({
  code: 6,
  takes: { bytesMax: count() },
  gives: {},
  apply: (draft, { bytesMax }) => {
    draft.set(jobsSlot, { ...draft.get(jobsSlot), bytesMax });
    return {};
  },
  text: ({ bytesMax }) => `JOBS KEEP ${bytesMax}`,
});

/** The job queue state machine. */
export const jobs = machine(jobsSlot, {
  code: 4,
  since: 2,
  operations: { add, claim, settle, finish, steer, steerMany, configure, limit },
  conditions: { holds },
  queries: { held: heldBy, get, parents, list: page, claimed, queues, workers, countMany, newest },
  due: {
    nextMs: ({ table: { deadlines, dates, firstTelling } }: JobsState, { nowMs, wallMs }) => {
      if (firstTelling !== undefined) return nowMs;
      if (dates.firstMs === undefined) return deadlines.firstMs;
      const dateMs = nowMs + dates.firstMs - wallMs;
      return Math.min(dateMs, deadlines.firstMs ?? dateMs);
    },
    end: endWhatIsDue,
  },
  leaseEnded: noLeases,
  parts: { table, events, configured, bytesMax: keptAsOne(count(), usualBytesMax) },
  changes,
  // Job numbers, sort keys and tokens come from the shared token counter, which a restore advances.
  raised: state => state,
  memoryBytes: ({ table, configured }) => table.memoryBytes + configured.size * queueSettingsBytes,
  figures: ({ table }) => ({
    jobs: table.size,
    jobBytes: table.bytes,
    ...Object.fromEntries(jobStates.map(state => [state, table.countOf(state)])),
  }),
});
