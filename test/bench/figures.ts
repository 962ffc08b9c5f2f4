import { percentile } from '../../src/cli/tools/evaluation/verdict.ts';

/** What a report may say of a row, in the units that its tables and plots show. */
export const figures = {
  rate: { title: 'per second', digits: 0 },
  p50: { title: 'median, ms', digits: 2 },
  p90: { title: '90 %, ms', digits: 2 },
  p99: { title: '99 %, ms', digits: 2 },
  p999: { title: '99.9 %, ms', digits: 2 },
  max: { title: 'longest, ms', digits: 1 },
  leaderCpu: { title: 'leader, µs', digits: 0 },
  followerCpu: { title: 'each follower, µs', digits: 0 },
  clientServerCpu: { title: 'client server, µs', digits: 0 },
  cpu: { title: 'CPU of all, µs', digits: 0 },
  memory: { title: 'largest server, MiB', digits: 0 },
  clientServerMemory: { title: 'client server, MiB', digits: 0 },
  syncs: { title: 'syncs of a log', digits: 3 },
  entriesPerSync: { title: 'entries a sync', digits: 1 },
  commandsPerMessage: { title: 'writes a message to the leader', digits: 1 },
  messages: { title: 'messages between servers', digits: 2 },
  leaderBytes: { title: 'sent by the leader to others, KiB', digits: 2 },
  ceiling: { title: 'generator alone, per second', digits: 0 },
  floor: { title: 'generator alone, median, ms', digits: 2 },
  acknowledged: { title: 'acknowledged', digits: 0 },
  refused: { title: 'refused', digits: 0 },
  unknown: { title: 'outcome not known', digits: 0 },
  lost: { title: 'lost', digits: 0 },
  doubled: { title: 'doubled', digits: 0 },
  phantoms: { title: 'phantoms', digits: 0 },
  restart: { title: 'kill -9 of all to the first answer, s', digits: 2 },
  restartCpu: { title: 'CPU of a server for it, s', digits: 2 },
  elections: { title: 'elections', digits: 0 },
  pause: { title: 'longest pause of a server, ms', digits: 0 },
  usualPause: { title: '99 % of its pauses are below, ms', digits: 1 },
  firstRate: { title: 'the first 10,000 puts, per second', digits: 0 },
  firstShare: { title: 'share of the warm rate', digits: 2 },
  idleCpu: { title: 'a server at rest, % of a core', digits: 1 },
  eventRate: { title: 'events per second', digits: 0 },
  catchUp: { title: 'a wiped server has caught up, s', digits: 2 },
} as const satisfies Readonly<Record<string, { readonly title: string; readonly digits: number }>>;

export type FigureName = keyof typeof figures;
export type Figures = Readonly<Partial<Record<FigureName, number>>>;

/** What has come of a row at one of the sides, run by run. */
export type Result = {
  readonly suite: string;
  readonly row: string;
  readonly side: string;
  /** What has sent the load. */
  readonly command: string;
  readonly runs: readonly Figures[];
  /** Why there is no more of it. */
  readonly problem?: string;
};

/** A figure in all runs that have it. */
export const valuesOf = ({ runs }: Pick<Result, 'runs'>, name: FigureName): readonly number[] =>
  runs.flatMap(run => {
    const value = run[name];
    return value === undefined || !Number.isFinite(value) ? [] : [value];
  });

/** Of few, there is no such part. */
const partOf = (sorted: Float64Array, percent: number): number =>
  sorted.length * (1 - percent / 100) >= 1 ? percentile(sorted, percent) / 1000 : Number.NaN;

/** Of microseconds in ascending order. */
export const latenciesOf = (sorted: Float64Array): Figures => ({
  p50: partOf(sorted, 50),
  p90: partOf(sorted, 90),
  p99: partOf(sorted, 99),
  p999: partOf(sorted, 99.9),
  max: (sorted.at(-1) ?? Number.NaN) / 1000,
});
