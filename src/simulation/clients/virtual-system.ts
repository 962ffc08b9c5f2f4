import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import pLimit from 'p-limit';
import { stopAllPolls } from '../../common/platform/polling.ts';
import { replaceSystem, type System, type Timer } from '../../common/platform/system.ts';
import type { Environment } from '../cluster/environment.ts';
import { Random } from '../core/random.ts';

type Timeline = Pick<Environment, 'now' | 'queue' | 'options'>;

/** The duration of one iteration of the event loop. */
const iterationMs = 0.01;
/** A process has only one `system`, so simulations that replace it take turns. */
const inTurn = pLimit(1);

/** Runs a simulation while the shipped clients and RPC handlers are on its virtual time. */
export const withVirtualSystem = <Result>(
  timeline: Timeline,
  run: () => Promise<Result>,
): Promise<Result> =>
  inTurn(async () => {
    const immediates = new Set<() => void>();
    const restore = replaceSystem(createVirtualSystem(timeline, immediates));
    try {
      return await run();
    } finally {
      // Work that is left over would otherwise continue in the next simulation, and change it.
      do {
        for (const immediate of [...immediates]) immediate();
        await yieldToEventLoop();
      } while (immediates.size > 0);
      stopAllPolls();
      restore();
    }
  });

function createVirtualSystem(timeline: Timeline, immediates: Set<() => void>): Partial<System> {
  const { now, queue, options } = timeline;
  const random = new Random(options.seed, 120);
  const hex = (length: number): string =>
    Array.from({ length }, () => random.below(16).toString(16)).join('');
  return {
    now,
    wallNow: () => Math.floor(1e12 + now()),
    setTimeout: (run, delayMs) => new VirtualTimer(timeline, run, delayMs),
    setInterval(run, intervalMs) {
      const repeat = (): void => {
        timer.refresh();
        run();
      };
      const timer = new VirtualTimer(timeline, repeat, intervalMs);
      return timer;
    },
    clearTimeout: timer => timer instanceof VirtualTimer && timer.cancel(),
    setImmediate(run) {
      const immediate = (): unknown => immediates.delete(immediate) && run();
      immediates.add(immediate);
      queue.push(now() + iterationMs, immediate);
    },
    random: () => random.next(),
    randomUUID: () => `${hex(8)}-${hex(4)}-4${hex(3)}-8${hex(3)}-${hex(12)}`,
    getProcessName: () => 'application/1',
  };
}

class VirtualTimer implements Timer {
  readonly #timeline: Timeline;
  readonly #delayMs: number;
  #run: (() => unknown) | undefined;
  #startCount = 0;

  constructor(timeline: Timeline, run: () => unknown, delayMs: number) {
    this.#timeline = timeline;
    this.#run = run;
    // Node.js rounds a delay in the same way.
    this.#delayMs = Math.max(1, Math.trunc(delayMs));
    this.refresh();
  }

  refresh(): this {
    const { now, queue } = this.#timeline;
    this.#startCount += 1;
    const start = this.#startCount;
    queue.push(now() + this.#delayMs, () => start === this.#startCount && this.#run?.());
    return this;
  }

  cancel(): void {
    this.#run = undefined;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }
}
