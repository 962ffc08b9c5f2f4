import { open, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { rm } from '../../common/platform/held-files.ts';
import { convertBlockCounts } from '../../storage/fs/block-counts.ts';
import { datasyncHandle } from '../../storage/fs/sync-handle.ts';
import type { DiskProbe as DiskReport } from '../../transport/generated/gossipraft/DiskProbe.ts';

const sampleCount = 5;
const block = Buffer.alloc(4096);

type Measurement = {
  readonly report: DiskReport;
  readonly samplesMs: number[];
  startedAtMs: number;
};

/** Measures the free space and the sync time of the disk that holds a data directory. */
export class DiskProbe {
  readonly #directory: string;
  #running: { readonly measurement: Measurement; readonly done: Promise<void> } | undefined;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /**
   * Resolves within `timeoutMs`; an unfinished sync counts with its time so far. At most one probe
   * runs at a time, because a hung disk would otherwise take every thread of the pool.
   */
  async measure(timeoutMs: number): Promise<DiskReport> {
    this.#running ??= this.#start();
    const { measurement, done } = this.#running;
    const isDone = await Promise.race([
      done.then(() => true),
      wait(timeoutMs, false, { ref: false }),
    ]);
    const { report, samplesMs, startedAtMs } = measurement;
    const pendingMs = isDone ? [] : [performance.now() - startedAtMs];
    const sortedMs = [...samplesMs, ...pendingMs].sort((a, b) => a - b);
    return { ...report, syncMs: sortedMs[Math.floor(sortedMs.length / 2)] ?? 0 };
  }

  #start() {
    const measurement: Measurement = { report: {}, samplesMs: [], startedAtMs: performance.now() };
    const done = this.#sample(measurement)
      .catch(({ code }: NodeJS.ErrnoException) => {
        measurement.report.error = code ?? 'unknown error';
      })
      .finally(() => {
        this.#running = undefined;
      });
    return { measurement, done };
  }

  async #sample(measurement: Measurement): Promise<void> {
    const counts = await statfs(this.#directory);
    Object.assign(measurement.report, convertBlockCounts(this.#directory, counts));
    const path = join(this.#directory, 'sync-probe');
    const file = await open(path, 'w', 0o600);
    try {
      // Unlink the open file at once, so that a crash leaves nothing behind.
      await rm(path);
      for (let count = 0; count < sampleCount; count += 1) {
        measurement.startedAtMs = performance.now();
        await file.write(block, 0, block.length, 0);
        await datasyncHandle(file);
        measurement.samplesMs.push(performance.now() - measurement.startedAtMs);
      }
    } finally {
      await file.close();
    }
  }
}
