import { constants, PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';
import { mebibyte } from '../types.ts';

/*
 * V8 counts buffers towards the limit at which it starts a full collection, even the short-lived ones
 * that the next scavenge would free. It lets 32 MiB of those accumulate, but sets the limit as little
 * as 8 MiB above a heap that is not growing. A process that only passes bytes on then marks its whole
 * heap several times a second. Sockets and gRPC allocate most of these buffers, so we cannot reuse them.
 */

/** Room for the young buffers, and for some that the log's tail has kept alive for longer. */
const headroomMaxBytes = 64 * mebibyte;
/** A full collection is premature if it comes this soon, and after less growth than this. */
const premature = { withinMs: 10_000, growthBytes: 8 * mebibyte };
/** V8 runs up to three collections in a row to shrink an idle process, two of which look premature. */
const prematureMin = 3;
/** V8 never chooses less. */
const growthMinPercent = 10;

/** Decides how far the old generation may grow before the next full collection. */
export class HeadroomPolicy {
  readonly #headroomBytes: number;
  #previous = { atMs: Number.NEGATIVE_INFINITY, oldBytes: 0 };
  #peakBytes = 0;
  #prematureCount = 0;

  constructor(heapLimitBytes: number) {
    this.#headroomBytes = Math.min(headroomMaxBytes, heapLimitBytes / 8);
  }

  onScavenge(oldBytes: number): void {
    this.#peakBytes = Math.max(this.#peakBytes, oldBytes);
  }

  /** Returns the growth in percent, or 0 to leave the choice to V8. */
  onFullCollection(oldBytes: number, atMs: number): number {
    const growthBytes = Math.max(this.#peakBytes, oldBytes) - this.#previous.oldBytes;
    const isSoon = atMs - this.#previous.atMs < premature.withinMs;
    // With the headroom, collections are rare, and objects have more time to accumulate.
    const isCausedByBuffers =
      this.#prematureCount >= prematureMin
        ? growthBytes < this.#headroomBytes / 3
        : isSoon && growthBytes < premature.growthBytes;
    this.#prematureCount = isCausedByBuffers ? this.#prematureCount + 1 : 0;
    this.#previous = { atMs, oldBytes };
    this.#peakBytes = oldBytes;
    const percent = Math.ceil((100 * this.#headroomBytes) / oldBytes);
    return this.#prematureCount >= prematureMin && percent > growthMinPercent ? percent : 0;
  }
}

const isSetByUser = process.execArgv.some(flag => /^--heap[-_]growing[-_]percent/.test(flag));
let isWatching = false;

/** Makes full collections rarer for as long as buffers cause them. It affects the whole process. */
export function keepHeapHeadroom(): void {
  if (isWatching) return;
  isWatching = true;
  const policy = new HeadroomPolicy(getHeapStatistics().heap_size_limit);
  new PerformanceObserver(list => {
    const oldBytes = measureOldGeneration();
    const full = list
      .getEntries()
      .find(entry => Object(entry).detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR);
    if (full === undefined) policy.onScavenge(oldBytes);
    else setHeapGrowth(policy.onFullCollection(oldBytes, full.startTime));
  }).observe({ entryTypes: ['gc'] });
}

/** V8 reads this flag at the end of each full collection. Its default is 0. */
export function setHeapGrowth(percent: number): void {
  if (!isSetByUser) setFlagsFromString(`--heap-growing-percent=${percent}`);
}

const measureOldGeneration = (): number =>
  getHeapSpaceStatistics()
    .filter(({ space_name: name }) => !name.startsWith('new_'))
    .reduce((sum, space) => sum + space.space_used_size, 0);
