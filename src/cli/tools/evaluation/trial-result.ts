import type { MessageRecord, TrialLoad } from './load.ts';

/** Results of one trial. Latencies are in milliseconds. */
export type TrialResult = {
  readonly name: string;
  readonly load: TrialLoad;
  readonly records: readonly MessageRecord[];
  readonly sentByKind: ReadonlyMap<string, number>;
  /** The load generator's own limit, in messages per second. */
  readonly ceiling: number;
  readonly acknowledged: number;
  readonly refused: number;
  readonly open: number;
  /** Jobs that were acknowledged but are missing at the end. */
  readonly lost: number;
  /** Jobs that are stored but unfinished, because the trial was interrupted or stalled. */
  readonly waiting: number;
  /** Jobs that were rejected but are stored anyway. */
  readonly phantoms: number;
  /** Jobs whose result was accepted more than once. */
  readonly doubled: number;
  /** Executions after a job's first, caused by an expired lease or a lost worker. */
  readonly repeated: number;
  readonly tookMs: number;
  readonly toCommit: readonly number[];
  readonly toDone: readonly number[];
};

export function summarizeTrial(
  trial: Pick<TrialResult, 'name' | 'load' | 'records' | 'sentByKind' | 'ceiling'>,
  isDoneByJobId: ReadonlyMap<string, boolean>,
): TrialResult {
  const { records } = trial;
  const countRecords = (predicate: (record: MessageRecord) => boolean): number =>
    records.filter(predicate).length;
  const isAcknowledged = ({ outcome }: MessageRecord): boolean => outcome === 'acknowledged';
  const isRejected = ({ outcome }: MessageRecord): boolean => outcome === 'refused';
  return {
    ...trial,
    acknowledged: countRecords(isAcknowledged),
    refused: countRecords(isRejected),
    open: countRecords(({ outcome }) => outcome === 'open'),
    lost: countRecords(record => isAcknowledged(record) && !isDoneByJobId.has(record.id)),
    waiting: countRecords(
      record => isAcknowledged(record) && isDoneByJobId.get(record.id) === false,
    ),
    phantoms: countRecords(record => isRejected(record) && isDoneByJobId.has(record.id)),
    doubled: countRecords(({ accepted }) => accepted > 1),
    repeated: records.reduce((sum, { executions }) => sum + Math.max(0, executions - 1), 0),
    tookMs: Math.max(0, ...records.map(({ doneMs, committedMs }) => doneMs ?? committedMs ?? 0)),
    toCommit: computeLatencies(records, ({ committedMs }) => committedMs),
    toDone: computeLatencies(records, ({ doneMs }) => doneMs),
  };
}

const computeLatencies = (
  records: readonly MessageRecord[],
  getEndMs: (record: MessageRecord) => number | undefined,
): readonly number[] =>
  records
    .flatMap(record => {
      const endMs = getEndMs(record);
      return endMs === undefined ? [] : [endMs - record.plannedMs];
    })
    .sort((a, b) => a - b);

/** Returns the nearest-rank percentile of sorted values, or 0 if there are none. */
export const percentile = (sorted: ArrayLike<number>, percent: number): number =>
  sorted[Math.min(sorted.length - 1, Math.ceil((percent / 100) * sorted.length) - 1)] ?? 0;
