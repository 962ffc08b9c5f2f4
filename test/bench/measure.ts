/*
 * Microbenchmark helpers. They measure this process's CPU time, because wall-clock time is
 * unreliable on a busy machine, and report the median of several rounds after a warm-up. Compare
 * results only within one run or between interleaved runs.
 */

/** Round counts for benchmarks whose rounds take seconds and need little warm-up. */
export const fewRounds = { warmUp: 1, rounds: 3 };
const defaultRounds = { warmUp: 3, rounds: 9 };

/** Returns the CPU time that `run` uses, in microseconds. */
export function measureCpuUs(run: () => void): number {
  const cpuBefore = process.cpuUsage();
  run();
  const { user, system } = process.cpuUsage(cpuBefore);
  return user + system;
}

/** Runs `round` repeatedly after a warm-up, and collects the cost it returns for each part. */
export function measureRounds<Part extends string>(
  round: () => Readonly<Record<Part, number>>,
  { warmUp, rounds } = defaultRounds,
): Readonly<Record<Part, readonly number[]>> {
  for (let warm = 0; warm < warmUp; warm += 1) round();
  const samples = {} as Record<Part, number[]>;
  for (let iteration = 0; iteration < rounds; iteration += 1) {
    // Do not charge this round for the previous round's garbage.
    global.gc?.();
    for (const [part, cost] of Object.entries(round()) as [Part, number][]) {
      samples[part] ??= [];
      samples[part].push(cost);
    }
  }
  return samples;
}

/** Returns the middle value, the mean of the two middle values, or NaN if there are none. */
export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const middle = (sorted.length - 1) / 2;
  return (
    ((sorted[Math.floor(middle)] ?? Number.NaN) + (sorted[Math.ceil(middle)] ?? Number.NaN)) / 2
  );
}

/** Formats the median and the range, for example `4.2 (3.9 to 5.0)`. */
export function formatMedian(values: readonly number[], digits = 2): string {
  const sorted = values.toSorted((a, b) => a - b);
  const format = (value: number | undefined): string => (value ?? Number.NaN).toFixed(digits);
  return `${format(median(values))} (${format(sorted[0])} to ${format(sorted.at(-1))})`;
}

export const print = (label: string, result: string): void =>
  void process.stdout.write(`${label.padEnd(44)} ${result}\n`);
