import type { ChildProcess } from 'node:child_process';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { type HttpRequest, measureSteadyLoad } from '../http-load.ts';
import { median } from '../measure.ts';
import type { MetricName } from '../metrics.ts';
import { readCpuTimeUs } from '../queue-targets.ts';
import { hasCloudDelays } from './delays.ts';

/** The result of one turn. */
export type Sample = {
  /** In the unit of the row. */
  readonly value: number;
  /** CPU time of all servers and gateways per request. */
  readonly cpuUs?: number;
  /** Further figures, by label. */
  readonly details?: Readonly<Record<string, number>>;
};

/**
 * Measures one system for about `durationMs`, or once if the work has a fixed size. The turns of a row
 * with `warmUpCalls` also end after `callsMax` calls.
 */
export type Turn = (durationMs: number, callsMax?: number) => Promise<Sample>;

export type Row<System> = {
  readonly name: string;
  readonly unit: 'ms' | 's' | 'per second';
  readonly schedule: Schedule;
  /** The programs that the row itself runs, such as its load generator. */
  readonly programs?: readonly string[];
  /** Returns undefined if the row does not apply to the system. `scope` ends with the row. */
  prepare(system: System, scope: TeardownScope): Promise<Turn | undefined> | Turn | undefined;
};

/** How long each system runs. */
export type Schedule = {
  readonly warmUpMs: number;
  /** Ends the warm-up before `warmUpMs`. V8 optimizes code after a number of calls, not after a time. */
  readonly warmUpCalls?: number;
  readonly turnsPerRun: number;
  readonly turnMs: number;
  /** Limits the runs of a slow row. */
  readonly runsMax?: number;
  /** The systems run at the same time, and so at the same speed of the machine. */
  readonly isTogether?: boolean;
};

export type NamedSystem = { readonly name: string };
export type Processes = readonly Pick<ChildProcess, 'pid'>[];

/** A part of the report with its own plots and tables, whose columns are details of the samples. */
export type Section = {
  readonly title: string;
  readonly about: string;
  readonly tables: readonly (readonly MetricName[])[];
  readonly plots: readonly Plot[];
  /** The metrics to show as ratios to the baseline. Default: rate, latency and CPU. */
  readonly ratios?: readonly MetricName[];
};

export type Plot = {
  readonly type: 'ratios' | 'points' | 'percentiles' | 'sizes';
  readonly title: string;
  readonly metrics: readonly MetricName[];
};

/** Rows that share running systems. Ours comes first, and then the baseline. */
export type Group<System extends NamedSystem = NamedSystem> = {
  readonly rows: readonly Row<System>[];
  readonly section?: Section;
  start(scope: TeardownScope): Promise<readonly System[]>;
};

export const loneSchedule: Schedule = { warmUpMs: 2000, turnsPerRun: 3, turnMs: 300 };
export const loadSchedule: Schedule = { warmUpMs: 3000, turnsPerRun: 4, turnMs: 700 };
export const onceSchedule: Schedule = { warmUpMs: 0, turnsPerRun: 1, turnMs: 0 };
/** For long rows that hardly depend on the delays of `--cloud`. */
export const largeStateSchedule: Schedule = {
  ...onceSchedule,
  ...(hasCloudDelays && { runsMax: 1 }),
};

export const withWarmUp = <System>(row: Row<System>, warmUpMs: number): Row<System> => ({
  ...row,
  schedule: { ...row.schedule, warmUpMs },
});

/** A system without `restart` compiles no code while it runs, and so stays as it is. */
export type RestartableSystem = { restart?(): Promise<void> };

/** Measures the first second of a row on servers that have just started. */
export const toColdRow = <System extends RestartableSystem>(row: Row<System>): Row<System> => ({
  ...row,
  name: `${row.name}, cold`,
  schedule: { ...onceSchedule, turnMs: 1000 },
  async prepare(system, scope) {
    const turn = await row.prepare(system, scope);
    await system.restart?.();
    return turn;
  },
});

export const loadClients = 64;

/** Returns the duration of `run` in milliseconds. */
export async function time(run: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await run();
  return performance.now() - startedAt;
}

/** Repeats `call` in concurrent loops for the duration, and returns the number of calls. */
export async function repeat(
  durationMs: number,
  loops: number,
  call: () => Promise<unknown>,
  callsMax = Number.POSITIVE_INFINITY,
): Promise<number> {
  const endsAt = performance.now() + durationMs;
  let count = 0;
  const loop = async (): Promise<void> => {
    while (count < callsMax && performance.now() < endsAt) {
      count += 1;
      await call();
    }
  };
  await Promise.all(Array.from({ length: loops }, loop));
  return count;
}

/** Repeats `measureMs`, one call at a time, and reports the median of its results. */
export const createLatencyTurn =
  (readCpuUs: () => number, measureMs: () => Promise<number>, countMin = 1): Turn =>
  async (durationMs, callsMax = Number.POSITIVE_INFINITY) => {
    const [cpuBeforeUs, endsAt] = [readCpuUs(), performance.now() + durationMs];
    const latenciesMs: number[] = [];
    do latenciesMs.push(await measureMs());
    while (latenciesMs.length < (performance.now() < endsAt ? callsMax : countMin));
    return { value: median(latenciesMs), cpuUs: (readCpuUs() - cpuBeforeUs) / latenciesMs.length };
  };

/** Repeats `send` from concurrent loops in this process, and reports the calls per second. */
export const createRateTurn =
  (readCpuUs: () => number, clients: number, send: () => Promise<unknown>): Turn =>
  async (durationMs, callsMax) => {
    const [cpuBeforeUs, startedAt] = [readCpuUs(), performance.now()];
    const count = await repeat(durationMs, clients, send, callsMax);
    const elapsedMs = performance.now() - startedAt;
    return { value: (1000 * count) / elapsedMs, cpuUs: (readCpuUs() - cpuBeforeUs) / count };
  };

/**
 * Adapts work that takes a count and reports a rate. The rate of one call sizes the next. The first
 * calls last at most a second, and that limit then doubles, because the rate of a cold system soon changes.
 */
export function createCountedTurn(countMin: number, run: (count: number) => Promise<Sample>): Turn {
  let [perSecond, spentMs] = [0, 0];
  return async durationMs => {
    for (let leftMs = durationMs; ;) {
      const callMs = Math.min(leftMs, Math.max(1000, spentMs));
      const sample = await run(Math.max(countMin, Math.round((perSecond * callMs) / 1000)));
      perSecond = sample.value;
      spentMs += callMs;
      leftMs -= callMs;
      if (leftMs <= 0) return sample;
    }
  };
}

/** Sends a request from `h2load`, and reports the requests per second. */
export const createHttpTurn = (processes: Processes, request: HttpRequest, clients: number): Turn =>
  createCountedTurn(4 * clients, async count => {
    const cpuBeforeUs = readCpuTimeUs(processes);
    const { perSecond, p99Ms } = await measureSteadyLoad(request, { clients, count });
    const cpuUs = (readCpuTimeUs(processes) - cpuBeforeUs) / count;
    return { value: perSecond, cpuUs, details: { 'p99, ms': p99Ms } };
  });
