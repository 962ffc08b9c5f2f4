import { statfsSync } from 'node:fs';
import { mebibyte } from '../../../src/common/types.ts';
import { median } from '../../bench/measure.ts';
import { processMemoryMiB } from '../../bench/processes.ts';
import type { Recorder } from './recorder.ts';
import { longLived, type SoakCluster } from './soak-cluster.ts';

const growthMax = 1.1;

/** Tracks the memory of the processes that are never restarted, and the use of every disk. */
export class ResourceTracker {
  readonly #soak: SoakCluster;
  readonly #samplesMiB = new Map<string, number[]>();

  constructor(soak: SoakCluster) {
    this.#soak = soak;
  }

  sample(): void {
    const { cluster, disks } = this.#soak;
    for (const id of longLived) this.#add(`memory of ${id}`, processMemoryMiB(cluster, id));
    for (const [id, disk] of disks) {
      const { blocks, bfree, bsize } = statfsSync(disk);
      this.#add(`disk of ${id}`, ((blocks - bfree) * bsize) / mebibyte);
    }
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
