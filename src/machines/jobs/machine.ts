import { count } from '../../common/codec/codecs.ts';
import { machine, noLeases, operation, persistedValue } from '../contract/machine.ts';
import { needs } from '../contract/permission.ts';
import { add } from './add.ts';
import { countMany, manageJobs, manageMatchingJobs } from './admin-operations.ts';
import { configure } from './configure.ts';
import { jobStates } from './job.ts';
import { fireJobTimers } from './lifecycle.ts';
import { queueSettingsBytes } from './memory.ts';
import { changes, claimed, get, listJobs, newest, parents, queues, workers } from './queries.ts';
import { configured, events, table } from './snapshot.ts';
import { defaultBytesMax, type JobsState, jobsSlot } from './state.ts';
import { checkClaims, claim, finish, holds, settle } from './worker-operations.ts';

/** Sets the total size limit for jobs. The leader proposes the value from its configuration. */
const limit = operation({
  code: 6,
  input: { bytesMax: count() },
  output: {},
  permission: needs.server,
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
  operations: {
    add,
    claim,
    settle,
    finish,
    steer: manageJobs,
    steerMany: manageMatchingJobs,
    configure,
    limit,
  },
  conditions: { holds },
  queries: {
    held: checkClaims,
    get,
    parents,
    list: listJobs,
    claimed,
    queues,
    workers,
    countMany,
    newest,
  },
  due: {
    nextMs: ({ table: { deadlines, dates, nextParentToNotify } }: JobsState, { nowMs, wallMs }) => {
      if (nextParentToNotify !== undefined) return nowMs;
      if (dates.firstMs === undefined) return deadlines.firstMs;
      const dateMs = nowMs + dates.firstMs - wallMs;
      return Math.min(dateMs, deadlines.firstMs ?? dateMs);
    },
    fire: fireJobTimers,
  },
  leaseEnded: noLeases,
  parts: { table, events, configured, bytesMax: persistedValue(count(), defaultBytesMax) },
  changes,
  // Job numbers, sort keys and tokens come from the shared token counter, which a restore advances.
  afterRestore: state => state,
  memoryBytes: ({ table, configured }) => table.memoryBytes + configured.size * queueSettingsBytes,
  metrics: ({ table }) => ({
    jobs: table.size,
    jobBytes: table.bytes,
    ...Object.fromEntries(jobStates.map(state => [state, table.countOf(state)])),
  }),
});
