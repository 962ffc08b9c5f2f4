import { mebibyte } from '../../common/types.ts';
import type { LogPage } from '../../formats/log-page.ts';
import { type ObjectWriter, objectTargetBytes } from '../target/objects.ts';
import { isBookkeeping, readClockStep, type StoredEntry } from '../target/stored-entry.ts';

type Position = { readonly index: number; readonly term: number };
/** A log position, with the timestamp of the last command up to it. */
export type LogStart = Position & { readonly wallMs: number };

/** Bridges an outage of the store. Beyond it, the entries wait in the servers' logs. */
const bufferMaxBytes = 64 * mebibyte;
const entryOverheadBytes = 300;

/** The log entries that were pulled from the cluster and are not stored yet. */
export class LogBuffer {
  /** The last entry that was pulled. */
  end: Position;
  /** The last command that was pulled. Unlike a no-op, it identifies the cluster's history. */
  lastCommand: StoredEntry | undefined;
  /** The monotonic time at which that was the cluster's last entry. */
  currentAtMs = Number.NEGATIVE_INFINITY;
  readonly #writer: ObjectWriter;
  readonly #entries: StoredEntry[] = [];
  #checkpoint: LogPage['checkpoint'];
  #sizeBytes = 0;
  /** The timestamp of the last stored command. */
  #storedMs: number;

  constructor(writer: ObjectWriter, start: LogStart) {
    this.#storedMs = start.wallMs;
    this.#writer = writer;
    this.end = start;
  }

  get storedIndex(): number {
    return this.end.index - this.#entries.length;
  }

  get isFull(): boolean {
    return this.#sizeBytes >= bufferMaxBytes;
  }

  get fillsObject(): boolean {
    return this.#sizeBytes >= objectTargetBytes;
  }

  /** Whether an entry is worth an upload. */
  get hasChanges(): boolean {
    return !this.#entries.every(isBookkeeping);
  }

  /** Returns false, and adds nothing, if the page does not continue this log. */
  add({ clusterId, previousTerm, entries, checkpoint, appliedIndex }: LogPage): boolean {
    if (clusterId !== this.#writer.clusterId || previousTerm !== this.end.term) return false;
    for (const entry of entries) {
      this.#entries.push(entry);
      this.#sizeBytes += weigh(entry);
      this.end = entry;
      if (entry.kind === 'command') this.lastCommand = entry;
    }
    this.#checkpoint = checkpoint ?? this.#checkpoint;
    if (this.end.index >= appliedIndex) this.currentAtMs = performance.now();
    return true;
  }

  /** Uploads at least the entries that the buffer holds now. After a failure, it keeps the rest. */
  async upload(): Promise<void> {
    for (const { index } = this.end; this.storedIndex < index;) {
      const { entries, sizeBytes, term, toMs, lastMs } = this.#selectSegment();
      const [first, last] = [this.storedIndex + 1, this.storedIndex + entries.length];
      const segment = { entries, checkpoint: this.#checkpoint };
      await this.#writer.write('log', { first, last, term, toMs }, segment);
      this.#entries.splice(0, entries.length);
      this.#sizeBytes -= sizeBytes;
      this.#storedMs = lastMs;
    }
  }

  /**
   * A restore finds the steps of the clock from the keys. An entry that is dated before the previous
   * one therefore gets its own segment, and otherwise `toMs` includes the time before a step.
   */
  #selectSegment() {
    const entries: StoredEntry[] = [];
    let [sizeBytes, term, toMs, lastMs] = [0, 0, 0, this.#storedMs];
    for (const entry of this.#entries) {
      const isEarlier = entry.kind === 'command' && entry.wallMs < lastMs;
      if (sizeBytes >= objectTargetBytes || (isEarlier && entries.length > 0)) break;
      entries.push(entry);
      sizeBytes += weigh(entry);
      term = entry.term;
      lastMs = entry.wallMs || lastMs;
      toMs = Math.max(toMs, entry.wallMs);
      if (isEarlier) break;
      toMs = Math.max(toMs, readClockStep(entry)?.fromMs ?? 0);
    }
    return { entries, sizeBytes, term, toMs, lastMs };
  }
}

const weigh = ({ payload }: StoredEntry): number => payload.length + entryOverheadBytes;
