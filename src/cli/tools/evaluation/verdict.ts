import type { Load, MessageFate } from './load.ts';

/** What one trial has shown. Latencies are milliseconds. */
export type Verdict = {
  readonly name: string;
  readonly load: Load;
  readonly fates: readonly MessageFate[];
  readonly sentByKind: ReadonlyMap<string, number>;
  /** Messages a second that the generator could send at most. */
  readonly ceiling: number;
  readonly acknowledged: number;
  readonly refused: number;
  readonly open: number;
  /** Acknowledged, and not there when all was quiet. */
  readonly lost: number;
  /** Acknowledged, and there, but not done: somebody has interrupted it, or nobody worked. */
  readonly waiting: number;
  /** Refused, and there. */
  readonly phantoms: number;
  /** Whose result was accepted more than once. */
  readonly doubled: number;
  /** Executions beyond the first: each has cost a lease, or its worker was lost. */
  readonly repeated: number;
  readonly tookMs: number;
  readonly toCommit: readonly number[];
  readonly toDone: readonly number[];
};

export function verdictOf(
  trial: Pick<Verdict, 'name' | 'load' | 'fates' | 'sentByKind' | 'ceiling'>,
  held: ReadonlyMap<string, boolean>,
): Verdict {
  const { fates } = trial;
  const count = (isMeant: (fate: MessageFate) => boolean): number => fates.filter(isMeant).length;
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
    repeated: fates.reduce((sum, { executions }) => sum + Math.max(0, executions - 1), 0),
    tookMs: Math.max(0, ...fates.map(({ doneMs, committedMs }) => doneMs ?? committedMs ?? 0)),
    toCommit: latencies(fates, ({ committedMs }) => committedMs),
    toDone: latencies(fates, ({ doneMs }) => doneMs),
  };
}

const latencies = (
  fates: readonly MessageFate[],
  endOf: (fate: MessageFate) => number | undefined,
): readonly number[] =>
  fates
    .flatMap(fate => {
      const endMs = endOf(fate);
      return endMs === undefined ? [] : [endMs - fate.plannedMs];
    })
    .sort((a, b) => a - b);

/** The least value that so many per cent of them do not exceed. */
export const percentile = (sorted: ArrayLike<number>, percent: number): number =>
  sorted[Math.min(sorted.length - 1, Math.ceil((percent / 100) * sorted.length) - 1)] ?? 0;
