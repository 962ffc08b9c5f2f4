import { readdirSync, statfsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { mebibyte } from '../../../src/common/types.ts';
import { median } from '../../bench/measure.ts';
import { processMemoryMiB } from '../../bench/processes.ts';
import type { Recorder } from './recorder.ts';
import { longLived, type SoakCluster } from './soak-cluster.ts';

const growthMax = 1.1;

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

  sample(): void {
    const { cluster, disks } = this.#soak;
    for (const id of longLived) this.#add(`memory of ${id}`, processMemoryMiB(cluster, id));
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

  /** Compares the medians of the middle and last thirds. The first third is the warm-up. */
  report(recorder: Recorder, requiresFlatness: boolean): void {
    for (const [name, samples] of this.#samplesMiB) {
      const third = Math.floor(samples.length / 3);
      const [earlyMiB, lateMiB] = [
        median(samples.slice(third, -third)),
        median(samples.slice(-third)),
      ];
      const text = `${name}: ${earlyMiB.toFixed(1)} MiB, then ${lateMiB.toFixed(1)} MiB`;
      recorder.log(text);
      if (requiresFlatness) recorder.check(lateMiB <= growthMax * earlyMiB, `growing ${text}`);
    }
  }

  #add(name: string, valueMiB: number): void {
    this.#samplesMiB.set(name, [...(this.#samplesMiB.get(name) ?? []), valueMiB]);
  }
}
