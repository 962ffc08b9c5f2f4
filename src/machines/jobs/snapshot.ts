import type { Codec } from '../../common/codec/codec.ts';
import { byteString, count, fields, oneOf, optional, text } from '../../common/codec/codecs.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { PersistentQueue } from '../../common/collections/persistent-queue.ts';
import { persisted, persistedExpiringMap, persistedMap } from '../contract/machine.ts';
import { type BullFields, bullFieldsCodec } from './bull/bull-fields.ts';
import { DeduplicationTable, deduplicationKeyCodec } from './deduplication-table.ts';
import type { JobEvent } from './events/events.ts';
import { groupRulesCodec, groupWindowCodec, noGroupWindows } from './group-rules.ts';
import {
  type BasicJobRecord,
  defaultRetryRules,
  dependenciesCodec,
  initialRunState,
  type JobRecord,
  type JobRules,
  type JobRun,
  jobIdCodec,
  jobStateCodec,
  nameMaxBytes,
  queueNameCodec,
  retryRulesCodec,
  runCodec,
  updateJob,
} from './job.ts';
import { jobLogCodec } from './job-log.ts';
import { type GroupTurn, JobTable } from './job-table.ts';
import { jobNotesCodec } from './notes.ts';
import { type QueueConfig, queueConfigCodec } from './settings.ts';
import { areRulesEqual, shareRules, shareSpecValues, shareText } from './shared-values.ts';
import { messageCodec, stepCodec, stepNoteCodec, stepTotalsCodec } from './steps/step.ts';
import { toMessageKey, toNoteKey, toStepKey } from './steps/step-store.ts';

const optionalIdCodec = optional(jobIdCodec);
const groupNameCodec = text({ max: nameMaxBytes });
const payloadCodec = byteString();
const optionalRunCodec = optional(runCodec);
const optionalFlowCodec = optional(dependenciesCodec);

const optionalRulesCodec = optional(retryRulesCodec);
/**
 * Consecutive jobs with equal rules share one object after decoding, to save memory. The encoding
 * must not depend on that sharing, or replicas with equal jobs would have different state hashes.
 */
const sharedRulesCodec: Codec<JobRules> = {
  write: (writer, value) =>
    optionalRulesCodec.write(writer, areRulesEqual(value, defaultRetryRules) ? undefined : value),
  read: reader => shareRules(optionalRulesCodec.read(reader) ?? defaultRetryRules),
};

function shareRunValues(run: JobRun | undefined): JobRun {
  if (run === undefined) return initialRunState;
  const attempts = run.attempts.map(attempt => ({ ...attempt, worker: shareText(attempt.worker) }));
  return { ...run, attempts };
}

const sharedBullCodec: Codec<BullFields> = {
  ...bullFieldsCodec,
  read: reader => {
    const bull = bullFieldsCodec.read(reader);
    return { ...bull, spec: shareSpecValues(bull.spec), processedBy: shareText(bull.processedBy) };
  },
};

/** Hand-written for speed, because a snapshot may contain a million jobs. */
const jobCodec: Codec<BasicJobRecord> = {
  write: (writer, job) => {
    writer.count(job.number);
    optionalIdCodec.write(writer, job.name);
    queueNameCodec.write(writer, job.queue);
    queueNameCodec.write(writer, job.type);
    groupNameCodec.write(writer, job.group);
    payloadCodec.write(writer, job.payload);
    writer.count(job.priority);
    sharedRulesCodec.write(writer, job.rules);
    jobStateCodec.write(writer, job.state);
    writer.count(job.sortKey);
    writer.count(job.addedAtMs);
    writer.count(job.changedAtMs);
    writer.count(job.dueAtMs);
    writer.count(job.startsAtMs);
    writer.count(job.expiresAtMs);
    optionalRunCodec.write(writer, job.run === initialRunState ? undefined : job.run);
    optionalFlowCodec.write(writer, job.flow);
    writer.count(job.nextDependent);
  },
  read: reader => ({
    number: reader.count(),
    name: optionalIdCodec.read(reader),
    queue: shareText(queueNameCodec.read(reader)),
    type: shareText(queueNameCodec.read(reader)),
    group: groupNameCodec.read(reader),
    payload: payloadCodec.read(reader),
    priority: reader.count(),
    rules: sharedRulesCodec.read(reader),
    state: jobStateCodec.read(reader),
    sortKey: reader.count(),
    addedAtMs: reader.count(),
    changedAtMs: reader.count(),
    dueAtMs: reader.count(),
    startsAtMs: reader.count(),
    expiresAtMs: reader.count(),
    run: shareRunValues(optionalRunCodec.read(reader)),
    flow: optionalFlowCodec.read(reader),
    nextDependent: reader.count(),
  }),
};

type JobTableRow =
  | { readonly is: 'job'; readonly job: BasicJobRecord }
  | ({ readonly is: 'extendedJob'; readonly job: BasicJobRecord } & Pick<
      JobRecord,
      'notes' | 'bull'
    >)
  | ({ readonly is: 'turn' } & GroupTurn)
  | { readonly is: 'savings' };
const rowCodec = oneOf<JobTableRow>('is', {
  job: { code: 1, shape: fields({ job: jobCodec }) },
  turn: { code: 2, shape: fields({ queue: queueNameCodec, group: groupNameCodec, turn: count() }) },
  extendedJob: {
    code: 3,
    shape: fields({
      job: jobCodec,
      notes: optional(jobNotesCodec),
      bull: optional(sharedBullCodec),
    }),
  },
  savings: { code: 4, shape: fields({}) },
});

export const table = persisted({
  row: rowCodec,
  capture: (table: JobTable) => captureRows(table),
  restore: rows => {
    const table = new JobTable();
    for (const row of rows) {
      if (row.is === 'job') table.replace(undefined, updateJob(row.job, {}));
      else if (row.is === 'extendedJob')
        table.replace(undefined, updateJob(row.job, { notes: row.notes, bull: row.bull }));
      else if (row.is === 'savings') table.hasSavings = true;
      else table.setTurn(row.queue, row.group, row.turn);
    }
    return table;
  },
});

function captureRows(table: JobTable): Iterable<JobTableRow> {
  const jobs = table.capture();
  const groupPositions = table.turns();
  const { hasSavings } = table;
  return (function* rows(): Generator<JobTableRow> {
    for (const [, job] of jobs) {
      const { notes, bull } = job;
      yield (notes ?? bull) === undefined
        ? { is: 'job', job }
        : { is: 'extendedJob', job, notes, bull };
    }
    for (const turn of groupPositions) yield { is: 'turn', ...turn };
    if (hasSavings) yield { is: 'savings' };
  })();
}

/** Only the event cursor is stored. Events from before a snapshot are unavailable after restore. */
export const events = persisted({
  row: count({ min: 1 }),
  capture: (events: PersistentQueue<JobEvent>) => [events.end],
  restore: rows => PersistentQueue.emptyAt<JobEvent>(rows.at(-1) ?? 1),
});

export const configured = persisted({
  row: queueConfigCodec,
  capture: (configured: PersistentMap<QueueConfig>) => iterateConfigs(configured),
  restore: rows => PersistentMap.fromSorted(rows.map(row => [row.queue, row] as const)),
});

function* iterateConfigs(configured: PersistentMap<QueueConfig>): Generator<QueueConfig> {
  for (const [, value] of configured.entries()) yield value;
}

/* These sections are empty below feature level 6, so older servers can read the snapshot. */

export const deduplication = persisted({
  row: deduplicationKeyCodec,
  capture: (keys: DeduplicationTable) => keys.keys(),
  restore: rows => rows.reduce((keys, key) => keys.with(key), DeduplicationTable.empty),
});

export const logs = persistedMap(jobLogCodec, ({ job }) => String(job));

/* These sections are empty below feature level 13. */

export const groupRules = persistedMap(groupRulesCodec, ({ queue }) => queue);
export const groupWindows = persistedExpiringMap(groupWindowCodec, noGroupWindows);

/* These sections are empty below feature level 14. */

export const stepParts = {
  steps: persistedMap(stepCodec, toStepKey),
  messages: persistedMap(messageCodec, toMessageKey),
  stepTotals: persistedMap(stepTotalsCodec, ({ job }) => String(job)),
  // This one is empty below feature level 15.
  stepNotes: persistedMap(stepNoteCodec, toNoteKey),
};
