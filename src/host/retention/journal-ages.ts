import { mebibyte } from '../../common/types.ts';
import {
  firstRetainedSeq,
  getJournal,
  type JournalSources,
  readBatches,
  UnreadableJournalError,
} from '../journal/journal-reader.ts';

/** Limits of one scan, whose timestamps then answer calls without reading the files. */
const scanMaxBatches = 50_000;
const scanMaxBytes = 16 * mebibyte;

type BatchTime = { readonly lastSeq: number; readonly wallMs: number };

/** Finds journal entries by their timestamps. The times that callers pass should only increase. */
export class JournalAges {
  readonly #sources: JournalSources;
  /** No entry before this one is newer than the last cutoff. */
  #nextSeq = 1;
  /** The batches from `#nextSeq` on that have been scanned, newest first. */
  #upcoming: BatchTime[] = [];
  #activeScan: Promise<boolean> | undefined;

  constructor(sources: JournalSources) {
    this.#sources = sources;
  }

  /**
   * Returns the first retained entry that was appended after `cutoffWallMs`, or else the next
   * sequence number. Unreadable entries count as old only if a later entry is old.
   */
  async findFirstAfter(cutoffWallMs: number): Promise<number> {
    for (;;) {
      this.#advance(cutoffWallMs);
      const isAtEnd = this.#nextSeq > getJournal(this.#sources.state).lastSeq;
      if (this.#upcoming.length > 0 || isAtEnd) return this.#nextSeq;
      this.#activeScan ??= this.#scan().finally(() => {
        this.#activeScan = undefined;
      });
      if (!(await this.#activeScan)) return this.#nextSeq;
    }
  }

  #advance(cutoffWallMs: number): void {
    this.#nextSeq = Math.max(this.#nextSeq, firstRetainedSeq(this.#sources));
    for (let batch = this.#upcoming.at(-1); batch !== undefined; batch = this.#upcoming.at(-1)) {
      if (batch.wallMs > cutoffWallMs && batch.lastSeq >= this.#nextSeq) return;
      this.#nextSeq = Math.max(this.#nextSeq, batch.lastSeq + 1);
      this.#upcoming.pop();
    }
    // An archive file's name has the time of its newest batch, so an old file need not be read.
    for (const { lastSeq, wallMs } of this.#sources.archive.files) {
      if (lastSeq < this.#nextSeq) continue;
      if (wallMs > cutoffWallMs) return;
      this.#nextSeq = lastSeq + 1;
    }
  }

  /** Reads the next timestamps, skipping unreadable entries. Returns false if it found none. */
  async #scan(): Promise<boolean> {
    const { archive } = this.#sources;
    const resumeSeqs = [...archive.files.map(({ firstSeq }) => firstSeq), archive.lastSeq + 1];
    for (const from of [this.#nextSeq, ...resumeSeqs.filter(seq => seq > this.#nextSeq)]) {
      const times = await this.#readTimes(from);
      if (times.length === 0) continue;
      this.#upcoming = times.reverse();
      return true;
    }
    return false;
  }

  async #readTimes(from: number): Promise<BatchTime[]> {
    const times: BatchTime[] = [];
    let readBytes = 0;
    try {
      for await (const { firstSeq, count, wallMs, data } of readBatches(this.#sources, from)) {
        times.push({ lastSeq: firstSeq + count - 1, wallMs });
        readBytes += data.length;
        if (times.length >= scanMaxBatches || readBytes >= scanMaxBytes) break;
      }
    } catch (error) {
      if (!(error instanceof UnreadableJournalError)) throw error;
    }
    return times;
  }
}
