import type { Entry, LogIndex, Position } from '../../consensus/state/types.ts';
import type { CompactableLog } from '../../host/core/environment.ts';
import type { MemoryStore } from '../../storage/log/memory-store.ts';
import type { LogStore } from '../../storage/log-store.ts';
import type { Random } from '../core/random.ts';
import type { SimulatedDisk } from './disk.ts';
import { type Environment, neverSettles, type ProcessLifetime } from './environment.ts';
import type { Slowness } from './slowness.ts';

/** The probability that a log read is served from memory, without disk latency. */
const cacheHitRate = 0.7;

export type SimulatedLogOptions = {
  readonly lifetime: ProcessLifetime;
  readonly disk: SimulatedDisk;
  readonly random: Random;
  readonly env: Environment;
  readonly owner: { readonly slowness: Slowness; appended(entries: readonly Entry[]): void };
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
    this.#scheduleWrites(entries.length);
  }

  truncate(fromIndex: LogIndex, logGeneration: number): void {
    this.#store.truncate(fromIndex, logGeneration);
    this.#scheduleWrites(1);
  }

  reset(base: Position, logGeneration: number): void {
    this.#store.reset(base, logGeneration);
    this.#scheduleWrites(1);
  }

  read(range: Parameters<LogStore['read']>[0]): ReturnType<LogStore['read']> {
    const { lifetime, random, env } = this.#options;
    env.flushPromises();
    if (random.chance(cacheHitRate)) return this.#store.read(range);
    return lifetime.resolveAfter(env.options.disk.latencyMs, () => this.#store.readNow(range));
  }

  readParts(parts: Parameters<LogStore['readParts']>[0]): ReturnType<LogStore['readParts']> {
    const { lifetime, random, env } = this.#options;
    env.flushPromises();
    if (random.chance(cacheHitRate)) return this.#store.readParts(parts);
    return lifetime.resolveAfter(env.options.disk.latencyMs, () => this.#store.readPartsNow(parts));
  }

  /**
   * Compacts the log but may keep a few entries, as the real log deletes only complete segments.
   */
  compact(throughIndex: LogIndex): Promise<LogIndex | undefined> {
    return this.#compactThrough(throughIndex, this.#options.env.options.compactionKeeps);
  }

  #compactThrough(
    throughIndex: LogIndex,
    entriesKept: number | undefined,
  ): Promise<LogIndex | undefined> {
    const { lifetime, env } = this.#options;
    if (lifetime.hasExited) return neverSettles;
    if (entriesKept === undefined) return Promise.resolve(undefined);
    const baseIndex = (throughIndex - entriesKept) as LogIndex;
    const { base, entries } = this.#store.durable;
    const isDurable = baseIndex > base.index && baseIndex <= base.index + entries.length;
    if (!isDurable || baseIndex < this.#store.firstIndex) return Promise.resolve(undefined);
    this.#store.compact(baseIndex);
    env.coverage.increment('log compacted');
    return Promise.resolve(baseIndex);
  }

  seal(): void {
    // This log has no segments.
  }

  dropThrough(index: LogIndex): Promise<LogIndex | undefined> {
    const isCompacting = this.#options.env.options.compactionKeeps !== undefined;
    return this.#compactThrough(index, isCompacting ? 0 : undefined);
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  /** Schedules the completion of `count` writes. A slow write delays all later ones. */
  #scheduleWrites(count: number): void {
    const { lifetime, disk, env, owner } = this.#options;
    env.queue.push(disk.scheduleWrite(env.now(), owner.slowness.syncMs), () => {
      if (!lifetime.hasExited) this.#store.completeWrites(count);
    });
  }
}
