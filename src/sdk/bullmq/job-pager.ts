import type { JobView } from '../../machines/bullmq/job-view.ts';
import { jobsPerReadMax } from '../../machines/bullmq/names.ts';
import { isInvalidCall } from './errors.ts';

type Found = { readonly found: JobView | undefined };

type JobReads = {
  readOne(id: string): Promise<Found>;
  /** May omit the last jobs. */
  readMany(ids: readonly string[]): Promise<{ readonly items: readonly Found[] }>;
};

type PendingRead = {
  readonly id: string;
  resolve(found: Found): void;
  reject(error: unknown): void;
};

/** BullMQ lists jobs by asking for each one at once. This class combines those reads into pages. */
export class JobPager {
  readonly #reads: JobReads;
  #pending: PendingRead[] = [];
  #isRunning = false;

  constructor(reads: JobReads) {
    this.#reads = reads;
  }

  read(id: string): Promise<Found> {
    return new Promise((resolve, reject) => {
      this.#pending.push({ id, resolve, reject });
      if (!this.#isRunning) this.#run().catch(reject);
    });
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#pending.length > 0) {
      const reads = this.#pending;
      this.#pending = [];
      try {
        for (let first = 0; first < reads.length;)
          first += await this.#readPage(reads.slice(first, first + jobsPerReadMax));
      } catch (error) {
        for (const { reject } of reads) reject(error);
      }
    }
    this.#isRunning = false;
  }

  /** Returns how many of the reads it has answered. */
  async #readPage(reads: readonly PendingRead[]): Promise<number> {
    try {
      const { items } = await this.#reads.readMany(reads.map(({ id }) => id));
      for (const [index, item] of items.entries()) reads[index]?.resolve(item);
      return items.length;
    } catch (error) {
      // An invalid ID must not fail the other reads.
      if (!isInvalidCall(error)) throw error;
      await Promise.all(
        reads.map(({ id, resolve, reject }) => this.#reads.readOne(id).then(resolve, reject)),
      );
      return reads.length;
    }
  }
}
