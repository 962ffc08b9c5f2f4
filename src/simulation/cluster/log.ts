import type { Entry, LogIndex, Position } from '../../consensus/state/types.ts';
import type { CompactableLog } from '../../host/core/environment.ts';
import type { MemoryStore } from '../../storage/log/memory-store.ts';
import type { LogStore } from '../../storage/log-store.ts';
import type { Random } from '../core/random.ts';
import type { SimulatedDisk } from './disk.ts';
import { type Life, never, type Surroundings } from './environment.ts';

/** The probability that a log read is served from memory, without disk latency. */
const memoryHits = 0.7;

export type SimulatedLogOptions = {
  readonly life: Life;
  readonly disk: SimulatedDisk;
  readonly random: Random;
  readonly around: Surroundings;
  readonly owner: { appended(entries: readonly Entry[]): void };
};

/** The log of one server process: an in-memory store with simulated disk latency. */
export class SimulatedLog implements CompactableLog {
  readonly #store: MemoryStore;
  readonly #options: SimulatedLogOptions;

  constructor(store: MemoryStore, options: SimulatedLogOptions) {
    this.#store = store;
    this.#options = options;
  }

  get firstIndex(): LogIndex {
    return this.#store.firstIndex;
  }

  get lastIndex(): LogIndex {
    return this.#store.lastIndex;
  }

  append(entries: readonly Entry[], logGeneration: number): void {
    this.#store.append(entries, logGeneration);
    this.#options.owner.appended(entries);
    this.#write(entries.length);
  }

  truncate(fromIndex: LogIndex, logGeneration: number): void {
    this.#store.truncate(fromIndex, logGeneration);
    this.#write(1);
  }

  reset(base: Position, logGeneration: number): void {
    this.#store.reset(base, logGeneration);
    this.#write(1);
  }

  read(range: Parameters<LogStore['read']>[0]): ReturnType<LogStore['read']> {
    const { life, random, around } = this.#options;
    around.awaitRest();
    if (random.chance(memoryHits)) return this.#store.read(range);
    return life.resolveAfter(around.options.disk.latencyMs, () => this.#store.readNow(range));
  }

  /**
   * Compacts the log but may keep a few entries, as the real log deletes only complete segments.
   */
  compact(throughIndex: LogIndex): Promise<LogIndex | undefined> {
    const { life, around } = this.#options;
    const { compactionKeeps } = around.options;
    if (life.isOver) return never;
    if (compactionKeeps === undefined) return Promise.resolve(undefined);
    const baseIndex = (throughIndex - compactionKeeps) as LogIndex;
    const { base, entries } = this.#store.durable;
    const isThere = baseIndex > base.index && baseIndex <= base.index + entries.length;
    if (!isThere || baseIndex < this.#store.firstIndex) return Promise.resolve(undefined);
    this.#store.compact(baseIndex);
    around.marks.note('log compacted');
    return Promise.resolve(baseIndex);
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  /** Schedules the completion of `count` writes. A slow write delays all later ones. */
  #write(count: number): void {
    const { life, disk, around } = this.#options;
    around.queue.push(disk.finishesAt(around.now()), () => {
      if (!life.isOver) this.#store.completeWrites(count);
    });
  }
}
