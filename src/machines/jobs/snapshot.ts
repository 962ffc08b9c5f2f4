import type { Codec } from '../../common/codec/codec.ts';
import { byteString, count, fields, oneOf, optional, text } from '../../common/codec/codecs.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { PersistentQueue } from '../../common/collections/persistent-queue.ts';
import { persisted, persistedMap } from '../contract/machine.ts';
import { DeduplicationTable, deduplicationKeyCodec } from './deduplication-table.ts';
import type { JobEvent } from './events.ts';
import {
  defaultRules,
  flowCodec,
  type JobRecord,
  type JobRules,
  jobId,
  jobStateCodec,
  nameMaxBytes,
  neverRun,
  queueName,
  rulesCodec,
  runCodec,
} from './job.ts';
import { jobLogCodec } from './job-log.ts';
import { type GroupTurn, JobTable } from './job-table.ts';
import { type QueueConfig, queueConfigCodec } from './settings.ts';

const name = optional(jobId);
const groupName = text({ max: nameMaxBytes });
const payload = byteString();
const run = optional(runCodec);
const flow = optional(flowCodec);

const plainRules = optional(rulesCodec);
let lastRules = defaultRules;
/** Consecutive jobs with equal rules share one object after decoding, to save memory. */
const rules: Codec<JobRules> = {
  write: (writer, value) => plainRules.write(writer, value === defaultRules ? undefined : value),
  read: reader => {
    const decoded = plainRules.read(reader) ?? defaultRules;
    if (!isSame(decoded, lastRules)) lastRules = decoded;
    return lastRules;
  },
};

const isSame = (a: JobRules, b: JobRules): boolean =>
  a.maxAttempts === b.maxAttempts &&
  a.leaseMs === b.leaseMs &&
  a.timeoutMs === b.timeoutMs &&
  a.backoff.kind === b.backoff.kind &&
  a.backoff.ms === b.backoff.ms &&
  a.backoff.maxMs === b.backoff.maxMs;

/** Hand-written for speed, because a snapshot may contain a million jobs. */
const jobCodec: Codec<JobRecord> = {
  write: (writer, job) => {
    writer.count(job.number);
    name.write(writer, job.name);
    queueName.write(writer, job.queue);
    queueName.write(writer, job.type);
    groupName.write(writer, job.group);
    payload.write(writer, job.payload);
    writer.count(job.priority);
    rules.write(writer, job.rules);
    jobStateCodec.write(writer, job.state);
    writer.count(job.place);
    writer.count(job.addedAtMs);
    writer.count(job.changedAtMs);
    writer.count(job.dueAtMs);
    writer.count(job.startsAtMs);
    writer.count(job.expiresAtMs);
    run.write(writer, job.run === neverRun ? undefined : job.run);
    flow.write(writer, job.flow);
    writer.count(job.nextChildToNotify);
  },
  read: reader => ({
    number: reader.count(),
    name: name.read(reader),
    queue: queueName.read(reader),
    type: queueName.read(reader),
    group: groupName.read(reader),
    payload: payload.read(reader),
    priority: reader.count(),
    rules: rules.read(reader),
    state: jobStateCodec.read(reader),
    place: reader.count(),
    addedAtMs: reader.count(),
    changedAtMs: reader.count(),
    dueAtMs: reader.count(),
    startsAtMs: reader.count(),
    expiresAtMs: reader.count(),
    run: run.read(reader) ?? neverRun,
    flow: flow.read(reader),
    nextChildToNotify: reader.count(),
  }),
};

type Row = { readonly is: 'job'; readonly job: JobRecord } | ({ readonly is: 'turn' } & GroupTurn);
const rowCodec = oneOf<Row>('is', {
  job: { code: 1, shape: fields({ job: jobCodec }) },
  turn: { code: 2, shape: fields({ queue: queueName, group: groupName, turn: count() }) },
});

export const table = persisted({
  row: rowCodec,
  capture: (table: JobTable) => captureRows(table),
  restore: rows => {
    const table = new JobTable();
    for (const row of rows) {
      if (row.is === 'job') table.replace(undefined, row.job);
      else table.setTurn(row.queue, row.group, row.turn);
    }
    return table;
  },
});

function captureRows(table: JobTable): Iterable<Row> {
  const jobs = table.capture();
  const turns = table.turns();
  return (function* rows(): Generator<Row> {
    for (const [, job] of jobs) yield { is: 'job', job };
    for (const turn of turns) yield { is: 'turn', ...turn };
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
