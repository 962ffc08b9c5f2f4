import { MalformedBytes } from '../../../common/codec/byte-reader.ts';
import { mebibyte } from '../../../common/types.ts';
import type { LogPage } from '../../../formats/log-page.ts';
import { decodeCommand } from '../../../machines/runtime/command.ts';
import { type ObjectWriter, objectTargetBytes } from './objects.ts';

type Entry = LogPage['entries'][number];
type Position = { readonly index: number; readonly term: number };

/** Bridges an outage of the store. Beyond it, the entries wait in the servers' logs. */
const bufferMaxBytes = 64 * mebibyte;
const entryOverheadBytes = 300;

/** The log entries that were pulled from the cluster and are not stored yet. */
export class LogBuffer {
  /** The last entry that was pulled. */
  end: Position;
  /** The monotonic time at which that was the cluster's last entry. */
  currentAtMs = Number.NEGATIVE_INFINITY;
  readonly #writer: ObjectWriter;
  readonly #entries: Entry[] = [];
  #checkpoint: LogPage['checkpoint'];
  #sizeBytes = 0;

  constructor(writer: ObjectWriter, start: Position) {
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

  /** Whether an entry is worth an upload. The backup's own reports are entries too, but are not. */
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
    }
    this.#checkpoint = checkpoint ?? this.#checkpoint;
    if (this.end.index >= appliedIndex) this.currentAtMs = performance.now();
    return true;
  }

  /** Uploads at least the entries that the buffer holds now. After a failure, it keeps the rest. */
  async upload(): Promise<void> {
    for (const { index } = this.end; this.storedIndex < index; ) {
      const entries: Entry[] = [];
      let [sizeBytes, term, toMs] = [0, 0, 0];
      for (const entry of this.#entries) {
        if (sizeBytes >= objectTargetBytes) break;
        entries.push(entry);
        sizeBytes += weigh(entry);
        term = entry.term;
        toMs = Math.max(toMs, entry.wallMs);
      }
      const [first, last] = [this.storedIndex + 1, this.storedIndex + entries.length];
      const segment = { entries, checkpoint: this.#checkpoint };
      await this.#writer.write('log', { first, last, term, toMs }, segment);
      this.#entries.splice(0, entries.length);
      this.#sizeBytes -= sizeBytes;
    }
  }
}

const weigh = ({ payload }: Entry): number => payload.length + entryOverheadBytes;

function isBookkeeping({ kind, payload }: Entry): boolean {
  if (kind === 'noop') return true;
  try {
    const command = decodeCommand(payload);
    const [only, ...others] = command.type === 'tick' ? command.operations : [];
    return (
      others.length === 0 &&
      (only?.op === 'auth.recordBackup' || only?.op === 'auth.recordTokenUse')
    );
  } catch (error) {
    // The servers may be newer than this program, which still stores their entries.
    if (error instanceof MalformedBytes) return false;
    throw error;
  }
}
