import { assert } from '../../common/assert.ts';
import { findBatchEnd } from '../../common/collections/take-by-size.ts';
import type { Entry, LogIndex, Position, Term } from '../../consensus/state/types.ts';
import {
  type LogStore,
  type LogStoreListener,
  type PayloadPart,
  type RecoveredLog,
  slicePayload,
} from '../log-store.ts';
import { recordBytes } from './record.ts';

/** Contiguous entries and the position that precedes them. */
export type LogContent = { readonly base: Position; readonly entries: readonly Entry[] };

export const emptyLog: LogContent = {
  base: { term: 0 as Term, index: 0 as LogIndex },
  entries: [],
};

type PendingWrite =
  | { readonly type: 'append'; readonly entry: Entry }
  | { readonly type: 'truncate'; readonly fromIndex: number }
  | { readonly type: 'reset'; readonly base: Position };

/**
 * A deterministic in-memory `LogStore` for tests and the simulator. The caller decides when writes
 * become durable and which of them survive a crash.
 */
export class MemoryStore implements LogStore {
  readonly #listener: LogStoreListener;
  #base: Position;
  #entries: Entry[];
  #durableBase: Position;
  #durableEntries: Entry[];
  #pendingWrites: PendingWrite[] = [];
  #generation = 0;

  /** `durableContent` is the durable content left by the store before a restart. */
  constructor(listener: LogStoreListener, durableContent: LogContent = emptyLog) {
    this.#listener = listener;
    this.#base = durableContent.base;
    this.#entries = [...durableContent.entries];
    this.#durableBase = durableContent.base;
    this.#durableEntries = [...durableContent.entries];
  }

  get firstIndex(): LogIndex {
    return (this.#base.index + 1) as LogIndex;
  }

  get lastIndex(): LogIndex {
    return (this.#base.index + this.#entries.length) as LogIndex;
  }

  /** All entries, whether durable or not. */
  get entries(): readonly Entry[] {
    return this.#entries;
  }

  /** The content that would survive a power failure now. */
  get durable(): LogContent {
    return { base: this.#durableBase, entries: this.#durableEntries };
  }

  get pendingCount(): number {
    return this.#pendingWrites.length;
  }

  append(entries: readonly Entry[], logGeneration: number): void {
    this.#generation = logGeneration;
    for (const entry of entries) {
      assert(entry.index === this.lastIndex + 1, 'the log must have no gaps');
      this.#entries.push(entry);
      this.#pendingWrites.push({ type: 'append', entry });
    }
  }

  truncate(fromIndex: LogIndex, logGeneration: number): void {
    this.#generation = logGeneration;
    this.#entries.length = fromIndex - 1 - this.#base.index;
    this.#pendingWrites.push({ type: 'truncate', fromIndex });
  }

  reset(base: Position, logGeneration: number): void {
    this.#generation = logGeneration;
    this.#base = base;
    this.#entries = [];
    this.#pendingWrites.push({ type: 'reset', base });
  }

  /** Removes the entries up to and including `baseIndex`. The removal is durable immediately. */
  compact(baseIndex: number): void {
    const lastCompactedEntry = this.#durableEntries[baseIndex - 1 - this.#durableBase.index];
    assert(lastCompactedEntry !== undefined, 'entries must be durable before they are compacted');
    const base = { term: lastCompactedEntry.term, index: lastCompactedEntry.index };
    this.#durableEntries.splice(0, baseIndex - this.#durableBase.index);
    this.#entries.splice(0, baseIndex - this.#base.index);
    this.#base = base;
    this.#durableBase = base;
  }

  read(range: {
    fromIndex: LogIndex;
    throughIndex: LogIndex;
    maxBytes: number;
  }): Promise<readonly Entry[]> {
    return Promise.resolve(this.readNow(range));
  }

  readNow(range: { fromIndex: number; throughIndex: number; maxBytes: number }): readonly Entry[] {
    const startOffset = range.fromIndex - 1 - this.#base.index;
    if (startOffset < 0 || range.throughIndex < range.fromIndex) return [];
    const endOffset = findBatchEnd(this.#entries, startOffset, range.maxBytes, recordBytes);
    return this.#entries.slice(
      startOffset,
      Math.min(endOffset, range.throughIndex - this.#base.index),
    );
  }

  readParts(parts: readonly PayloadPart[]): Promise<readonly (Uint8Array | undefined)[]> {
    return Promise.resolve(this.readPartsNow(parts));
  }

  readPartsNow(parts: readonly PayloadPart[]): readonly (Uint8Array | undefined)[] {
    return parts.map(part => slicePayload(this.entryAt(part.index), part));
  }

  entryAt(index: number): Entry | undefined {
    return this.#entries[index - 1 - this.#base.index];
  }

  /** Makes the oldest `count` pending writes durable and notifies the listener. */
  completeWrites(count: number = this.#pendingWrites.length): void {
    for (const write of this.#pendingWrites.splice(0, count)) this.#persist(write);
    const hasOnlyAppends = !this.#pendingWrites.some(({ type }) => type !== 'append');
    const durableIndex = this.#durableBase.index + this.#durableEntries.length;
    if (hasOnlyAppends && durableIndex > 0) {
      this.#listener.persisted(this.#generation, durableIndex as LogIndex);
    }
  }

  fail(error: Error): void {
    this.#listener.failed(error);
  }

  /** Simulates a power failure that only the first `survivingCount` pending writes survive. */
  crash(survivingCount: number): LogContent {
    for (const write of this.#pendingWrites.splice(0, survivingCount)) this.#persist(write);
    this.#pendingWrites = [];
    return this.durable;
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  #persist(write: PendingWrite): void {
    switch (write.type) {
      case 'append':
        this.#durableEntries.push(write.entry);
        break;
      case 'truncate':
        this.#durableEntries.length = Math.min(
          this.#durableEntries.length,
          write.fromIndex - 1 - this.#durableBase.index,
        );
        break;
      case 'reset':
        this.#durableBase = write.base;
        this.#durableEntries = [];
    }
  }
}

/** Builds the log summary that the consensus core receives at startup. */
export function toRecoveredLog({ base, entries }: LogContent): RecoveredLog {
  const runs: { term: Term; firstIndex: LogIndex }[] = [];
  for (const { term, index } of entries) {
    if (runs.at(-1)?.term !== term) runs.push({ term, firstIndex: index });
  }
  return { base, runs, lastIndex: (base.index + entries.length) as LogIndex, tail: entries };
}
