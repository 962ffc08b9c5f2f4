import { readdirSync, statfsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { mebibyte } from '../../../src/common/types.ts';
import { median } from '../../bench/measure.ts';
import { until } from '../../fixtures/until.ts';
import { lowerQuartile, measureGrowth } from './growth.ts';
import type { Recorder } from './recorder.ts';
import { longLived, type SoakCluster } from './soak-cluster.ts';

/** A log preallocates 1 MiB beyond its last write. Trims keep it within a few such steps. */
const logStepMiB = 1.1;

/** Finds a report of memory-probe.ts in the output of a process. */
export function parseLiveBytes(output: string): number | undefined {
  const match = /live bytes: (\d+) in the heap, (\d+) in buffers/.exec(output);
  return match ? Number(match[1]) + Number(match[2]) : undefined;
}

/** Returns the disk space of a server's log segments. */
const measureLogBytes = (directory: string): number =>
  readdirSync(directory)
    .filter(name => name.endsWith('.wal'))
    .map(name => statSync(join(directory, name), { throwIfNoEntry: false })?.blocks ?? 0)
    .reduce((sum, blocks) => sum + blocks * 512, 0);

/**
 * Tracks the memory of the processes that are never restarted, and the use of every disk. A log is
 * deleted in whole segments, so its size depends on where that server's snapshots fall, and drifts
 * by a segment or two over many minutes. The largest log is therefore a series of its own.
 */
export class ResourceTracker {
  readonly #soak: SoakCluster;
  readonly #samplesMiB = new Map<string, number[]>();

  constructor(soak: SoakCluster) {
    this.#soak = soak;
  }

  async sampleMemory(): Promise<void> {
    const { cluster } = this.#soak;
    for (const id of longLived) {
      const { length } = cluster.output(id);
      cluster.signal(id, 'SIGURG');
      const readReport = () => parseLiveBytes(cluster.output(id).slice(length));
      const liveBytes = await until(`${id} to report its memory`, readReport);
      this.#add(`live memory of ${id}`, liveBytes / mebibyte);
    }
  }

  sampleDisks(): void {
    const { disks } = this.#soak;
    let largestLogBytes = 0;
    for (const [id, disk] of disks) {
      const { blocks, bfree, bsize } = statfsSync(disk);
      const logBytes = measureLogBytes(disk);
      largestLogBytes = Math.max(largestLogBytes, logBytes);
      this.#add(`disk of ${id} without its log`, ((blocks - bfree) * bsize - logBytes) / mebibyte);
    }
    this.#add('largest log', largestLogBytes / mebibyte);
  }

  formatLatest(): string {
    return [...this.#samplesMiB].map(([, samples]) => samples.at(-1)?.toFixed(0)).join(' ');
  }

  report(recorder: Recorder, requiresFlatness: boolean): void {
    for (const [name, samples] of this.#samplesMiB) {
      const summarize = name.startsWith('live memory') ? lowerQuartile : median;
      const stepMiB = name === 'largest log' ? logStepMiB : 0;
      const { early, late, isFlat } = measureGrowth(samples, summarize, stepMiB);
      const text = `${name}: ${early.toFixed(1)} MiB, then ${late.toFixed(1)} MiB`;
      recorder.log(text);
      if (requiresFlatness) recorder.check(isFlat, `growing ${text}`);
    }
  }

  #add(name: string, valueMiB: number): void {
    this.#samplesMiB.set(name, [...(this.#samplesMiB.get(name) ?? []), valueMiB]);
  }
}
