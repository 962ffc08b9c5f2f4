import { readFileSync } from 'node:fs';
import { availableParallelism, totalmem } from 'node:os';
import { loadLevelMax, mebibyte } from '../types.ts';

/* Measures the CPU and memory load of this machine. */

const sampleIntervalMs = 250;
/**
 * Weight of the previous value in the moving average of CPU usage. A sample's influence falls to a
 * third after two seconds.
 */
const smoothingFactor = 0.87;
const perMille = 1000;

export type MachineLoad = {
  readonly level: number;
  readonly cpuMille: number;
  readonly memoryMille: number;
  readonly capacity: { readonly cpuMille: number; readonly memoryMib: number };
};

type CpuTimes = { readonly busy: number; readonly totalTicks: number };

/** Parses /proc/stat into busy and total ticks since boot, summed over all CPUs. */
export function parseCpuTimes(stat: string): CpuTimes {
  const [, ...ticks] = stat.split('\n')[0]?.split(/\s+/).map(Number) ?? [];
  const [, , , idle = 0, ioWait = 0] = ticks;
  const totalTicks = ticks.slice(0, 8).reduce((sum, count) => sum + count, 0);
  return { busy: totalTicks - idle - ioWait, totalTicks };
}

/** Parses /proc/meminfo into the share of memory that is not available, in thousandths. */
export function parseMemoryMille(meminfo: string): number {
  const readField = (name: string): number =>
    Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(meminfo)?.[1] ?? 0);
  const totalKib = readField('MemTotal');
  return totalKib === 0 ? 0 : Math.round(perMille * (1 - readField('MemAvailable') / totalKib));
}

/** Maps the average of CPU and memory usage to a load level from 1 to 10. */
export const toLoadLevel = (cpuMille: number, memoryMille: number): number =>
  Math.min(loadLevelMax, Math.max(1, Math.floor((cpuMille + memoryMille) / 200)));

/** Keeps an exponential moving average of CPU usage, sampled four times per second. */
export class LoadSampler {
  readonly #levelFile: string | undefined;
  readonly #timer: NodeJS.Timeout;
  #cpuTimes: CpuTimes = readAndParse(parseCpuTimes, '/proc/stat') ?? { busy: 0, totalTicks: 0 };
  #cpuMille = 0;

  /** A number in `levelFile` overrides the measured load level, for tests and demonstrations. */
  constructor(levelFile: string | undefined) {
    this.#levelFile = levelFile;
    this.#timer = setInterval(() => this.#sample(), sampleIntervalMs).unref();
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  get load(): MachineLoad {
    const cpuMille = Math.round(this.#cpuMille);
    const memoryMille = readAndParse(parseMemoryMille, '/proc/meminfo') ?? 0;
    const forcedLevel = readAndParse(Number, this.#levelFile);
    const hasForcedLevel =
      forcedLevel !== undefined && forcedLevel >= 1 && forcedLevel <= loadLevelMax;
    return {
      level: hasForcedLevel ? Math.floor(forcedLevel) : toLoadLevel(cpuMille, memoryMille),
      cpuMille,
      memoryMille,
      capacity: {
        cpuMille: perMille * availableParallelism(),
        memoryMib: Math.floor(totalmem() / mebibyte),
      },
    };
  }

  #sample(): void {
    const times = readAndParse(parseCpuTimes, '/proc/stat');
    if (times === undefined || times.totalTicks <= this.#cpuTimes.totalTicks) return;
    const busyFraction =
      (times.busy - this.#cpuTimes.busy) / (times.totalTicks - this.#cpuTimes.totalTicks);
    this.#cpuMille =
      smoothingFactor * this.#cpuMille + (1 - smoothingFactor) * perMille * busyFraction;
    this.#cpuTimes = times;
  }
}

function readAndParse<Value>(
  parse: (text: string) => Value,
  path: string | undefined,
): Value | undefined {
  try {
    return path === undefined ? undefined : parse(readFileSync(path, 'utf8'));
  } catch {
    return undefined;
  }
}
