import type { Load, MessageFate } from './load.ts';

/** Results of one trial. Latencies are in milliseconds. */
export type Verdict = {
  readonly name: string;
  readonly load: Load;
  readonly records: readonly MessageFate[];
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

export function verdictOf(
  trial: Pick<Verdict, 'name' | 'load' | 'records' | 'sentByKind' | 'ceiling'>,
  held: ReadonlyMap<string, boolean>,
): Verdict {
  const { records } = trial;
  const count = (isMeant: (fate: MessageFate) => boolean): number => records.filter(isMeant).length;
  const acknowledged = ({ outcome }: MessageFate): boolean => outcome === 'acknowledged';
  const refused = ({ outcome }: MessageFate): boolean => outcome === 'refused';
  return {
    ...trial,
    acknowledged: count(acknowledged),
    refused: count(refused),
    open: count(({ outcome }) => outcome === 'open'),
    lost: count(fate => acknowledged(fate) && !held.has(fate.id)),
    waiting: count(fate => acknowledged(fate) && held.get(fate.id) === false),
    phantoms: count(fate => refused(fate) && held.has(fate.id)),
    doubled: count(({ accepted }) => accepted > 1),
    repeated: records.reduce((sum, { executions }) => sum + Math.max(0, executions - 1), 0),
    tookMs: Math.max(0, ...records.map(({ doneMs, committedMs }) => doneMs ?? committedMs ?? 0)),
    toCommit: latencies(records, ({ committedMs }) => committedMs),
    toDone: latencies(records, ({ doneMs }) => doneMs),
  };
}

const latencies = (
  records: readonly MessageFate[],
  endOf: (fate: MessageFate) => number | undefined,
): readonly number[] =>
  records
    .flatMap(fate => {
      const endMs = endOf(fate);
      return endMs === undefined ? [] : [endMs - fate.plannedMs];
    })
    .sort((a, b) => a - b);

/** Returns the nearest-rank percentile of sorted values, or 0 if there are none. */
export const percentile = (sorted: ArrayLike<number>, percent: number): number =>
  sorted[Math.min(sorted.length - 1, Math.ceil((percent / 100) * sorted.length) - 1)] ?? 0;
