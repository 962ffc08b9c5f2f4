import { count } from '../../common/codec/codecs.ts';
import { PersistentQueue } from '../../common/collections/persistent-queue.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { idempotencySection } from '../contract/idempotency-section.ts';
import {
  derived,
  machine,
  noLeases,
  operation,
  persistedValue,
  unitCost,
} from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { maintenanceRemedy } from '../contract/when-full.ts';
import { addJobsOperation } from './add.ts';
import { configureQueue } from './configure.ts';
import {
  addDeduplicated,
  addTraced,
  expireThrottleKeys,
  releaseDeduplication,
} from './deduplication.ts';
import { expireDoneIds, getDoneIdExpiryMs } from './done-ids.ts';
import { changes, details, newest } from './events/feeds.ts';
import {
  configureGroups,
  countGroupHolders,
  expireGroupWindows,
  groupRulesQuery,
} from './groups.ts';
import { jobStates } from './job.ts';
import { logWeigher } from './job-log.ts';
import { queueSettingsBytes } from './memory.ts';
import {
  changeJob,
  countMatchingJobs,
  manageJobs,
  manageMatchingJobs,
} from './operations/admin-operations.ts';
import { cleanEarlierJobs, manageEarlierJobs } from './operations/bounded-operations.ts';
import { clean, deleteJob } from './operations/delete-operations.ts';
import { appendLog, readLog } from './operations/log-operations.ts';
import {
  checkClaims,
  claimHeldCondition,
  claimOperation,
  finishOperation,
  guardOperation,
  settleOperation,
} from './operations/worker-operations.ts';
import { activity, queuePage, workerPage } from './overview-queries.ts';
import {
  claimedJobsQuery,
  getJobOwner,
  getJobQuery,
  listJobs,
  parents,
  queues,
  workers,
} from './queries.ts';
import {
  configured,
  deduplication,
  events,
  groupRules,
  groupWindows,
  logs,
  stepParts,
  table,
} from './snapshot.ts';
import { defaultJobsMaxBytes, type JobsState, jobsSlot } from './state.ts';
import { steerStep } from './steps/steer-step.ts';
import { finishStep, listSteps, reportSteps, sendMessage } from './steps/step-operations.ts';
import { estimateStepMemory } from './steps/step-store.ts';
import { fireJobTimers } from './timers.ts';

/** Sets the total size limit for jobs. The leader proposes the value from its configuration. */
const setSizeLimit = operation({
  code: 6,
  since: featureLevels.jobs,
  input: { bytesMax: count() },
  output: {},
  permission: needs.server,
  proposedBy: 'leader',
  isAudited: false,
  whenFull: maintenanceRemedy,
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { bytesMax }) => {
    draft.set(jobsSlot, { ...draft.get(jobsSlot), bytesMax });
    return {};
  },
  text: ({ bytesMax }) => `JOBS KEEP ${bytesMax}`,
});

/** The job queue state machine. */
export const jobs = machine(jobsSlot, {
  code: 4,
  since: featureLevels.jobs,
  operations: {
    add: addJobsOperation,
    claim: claimOperation,
    settle: settleOperation,
    finish: finishOperation,
    steer: manageJobs,
    steerMany: manageMatchingJobs,
    configure: configureQueue,
    limit: setSizeLimit,
    addDeduplicated,
    releaseDeduplication,
    log: appendLog,
    delete: deleteJob,
    clean,
    addTraced,
    configureGroups,
    reportSteps,
    finishStep,
    send: sendMessage,
    change: changeJob,
    steerStep,
    steerEarlier: manageEarlierJobs,
    cleanEarlier: cleanEarlierJobs,
    guard: guardOperation,
  },
  conditions: { holds: claimHeldCondition },
  queries: {
    held: checkClaims,
    get: getJobQuery,
    parents,
    list: listJobs,
    claimed: claimedJobsQuery,
    queues,
    workers,
    countMany: countMatchingJobs,
    newest,
    logs: readLog,
    queuePage,
    workerPage,
    activity,
    groupRules: groupRulesQuery,
    steps: listSteps,
    owner: getJobOwner,
    groupHolders: countGroupHolders,
  },
  timerRule: {
    nextMs: (state: JobsState, { nowMs, wallMs }) => {
      const { table, deduplication: keys, groupWindows: windows } = state;
      const { deadlines, dates, nextEndedToNotify } = table;
      if (nextEndedToNotify !== undefined) return nowMs;
      const never = Number.POSITIVE_INFINITY;
      const atMs = Math.min(
        deadlines.firstMs ?? never,
        nowMs + (dates.firstMs ?? never) - wallMs,
        keys.nextToExpire?.endsAtMs ?? never,
        windows.nextToExpire?.endsAtMs ?? never,
        getDoneIdExpiryMs(state),
      );
      return atMs === never ? undefined : atMs;
    },
    fire: (draft, max) => {
      let fired = fireJobTimers(draft, max);
      fired += expireThrottleKeys(draft, max - fired);
      fired += expireGroupWindows(draft, max - fired);
      return fired + expireDoneIds(draft, max - fired);
    },
  },
  leasesEnded: noLeases,
  parts: {
    table,
    events,
    archive: derived(() => undefined),
    configured,
    bytesMax: persistedValue(count(), defaultJobsMaxBytes),
    deduplication,
    logs,
    groupRules,
    groupWindows,
    ...stepParts,
    // This section is empty below feature level 19.
    doneIds: idempotencySection,
  },
  changes,
  feeds: { details },
  // Job numbers, sort keys and tokens come from the shared token counter, which a restore advances.
  afterRestore: skipEvents,
  counters: { event: { last: changes.cursor, jump: skipEvents } },
  countData: ({ table, configured }) => ({ jobs: table.size, 'queue settings': configured.size }),
  memoryBytes: state =>
    state.table.memoryBytes +
    (state.configured.size + state.groupRules.size) * queueSettingsBytes +
    state.groupWindows.memoryBytes +
    state.deduplication.memoryBytes +
    state.doneIds.sizeBytes +
    estimateStepMemory(state) +
    (state.logs.size === 0 ? 0 : state.logs.weigh(logWeigher)),
  metrics: ({ table }) => ({
    jobs: table.size,
    jobBytes: table.bytes,
    ...Object.fromEntries(jobStates.map(state => [state, table.countOf(state)])),
  }),
});

/** Drops the events, and continues their cursors above `floor`. */
function skipEvents(state: JobsState, floor: number): JobsState {
  const first = Math.max(state.events.end, floor + 1);
  return { ...state, events: PersistentQueue.emptyAt(first), archive: undefined };
}
