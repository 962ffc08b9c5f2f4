import { readFileSync } from 'node:fs';
import { availableParallelism, totalmem } from 'node:os';
import { levelMax, mebibyte } from '../types.ts';

/* How busy this machine is. */

const sampleEveryMs = 250;
/** What was before counts for so much with each sample: two seconds back, a third of it is left. */
const inertia = 0.87;
const milli = 1000;

export type MachineLoad = {
  readonly level: number;
  readonly cpuMille: number;
  readonly memoryMille: number;
  readonly capacity: { readonly cpuMille: number; readonly memoryMib: number };
};

type Times = { readonly busy: number; readonly all: number };

/** Since the start of the machine, in ticks of all processors. */
export function timesIn(stat: string): Times {
  const [, ...ticks] = stat.split('\n')[0]?.split(/\s+/).map(Number) ?? [];
  const [, , , idle = 0, waiting = 0] = ticks;
  const all = ticks.slice(0, 8).reduce((sum, one) => sum + one, 0);
  return { busy: all - idle - waiting, all };
}

/** Of the memory, how much nobody could have without taking it from somebody. */
export function memoryMilleIn(meminfo: string): number {
  const of = (name: string): number =>
    Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(meminfo)?.[1] ?? 0);
  const total = of('MemTotal');
  return total === 0 ? 0 : Math.round(milli * (1 - of('MemAvailable') / total));
}

/** From 1 to 10, both counting alike. */
export const levelOf = (cpuMille: number, memoryMille: number): number =>
  Math.min(levelMax, Math.max(1, Math.floor((cpuMille + memoryMille) / 200)));

/** Samples four times a second, and smooths. */
export class LoadSampler {
  readonly #levelFile: string | undefined;
  readonly #timer: NodeJS.Timeout;
  #times: Times = read(timesIn, '/proc/stat') ?? { busy: 0, all: 0 };
  #cpuMille = 0;

  /** A file with a number overrides what is measured, for tests and demonstrations. */
  constructor(levelFile: string | undefined) {
    this.#levelFile = levelFile;
    this.#timer = setInterval(() => this.#sample(), sampleEveryMs).unref();
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  get load(): MachineLoad {
    const cpuMille = Math.round(this.#cpuMille);
    const memoryMille = read(memoryMilleIn, '/proc/meminfo') ?? 0;
    const said = read(Number, this.#levelFile);
    const isSaid = said !== undefined && said >= 1 && said <= levelMax;
    return {
      level: isSaid ? Math.floor(said) : levelOf(cpuMille, memoryMille),
      cpuMille,
      memoryMille,
      capacity: {
        cpuMille: milli * availableParallelism(),
        memoryMib: Math.floor(totalmem() / mebibyte),
      },
    };
  }

  #sample(): void {
    const times = read(timesIn, '/proc/stat');
    if (times === undefined || times.all <= this.#times.all) return;
    const share = (times.busy - this.#times.busy) / (times.all - this.#times.all);
    this.#cpuMille = inertia * this.#cpuMille + (1 - inertia) * milli * share;
    this.#times = times;
  }
}

function read<Value>(parse: (text: string) => Value, path: string | undefined): Value | undefined {
  try {
    return path === undefined ? undefined : parse(readFileSync(path, 'utf8'));
  } catch {
    return undefined;
  }
}
