import { mebibyte } from '../../../common/types.ts';
import type { FileSystem } from '../../fs/file-system.ts';
import type { ArchiveOptions } from '../archive-options.ts';
import type { RunStore } from './run-store.ts';
import { type IndexNode, listMerges } from './tree.ts';

const retryMs = 60_000;
/** A merge leaves this much of the disk free, or a tenth of a small disk. */
const keptFreeMaxBytes = 1024 * mebibyte;
/** A run is at most this large in relation to its archive files, unless they have tiny batches. */
const runFraction = 1 / 8;

/** Builds the missing runs of files and then merges runs, one at a time and in the background. */
export class IndexMaintenance {
  readonly #store: RunStore;
  readonly #fileSystem: Pick<FileSystem, 'getSpace'>;
  readonly #listRoots: () => Iterable<IndexNode>;
  readonly #options: ArchiveOptions;
  /** The last one runs first. */
  readonly #tasks: (() => Promise<unknown>)[] = [];
  #work: Promise<void> | undefined;
  #cancelTimer: (() => void) | undefined;
  #state: 'new' | 'started' | 'stopped' = 'new';

  constructor(
    store: RunStore,
    fileSystem: Pick<FileSystem, 'getSpace'>,
    listRoots: () => Iterable<IndexNode>,
    options: ArchiveOptions,
  ) {
    this.#options = options;
    this.#store = store;
    this.#fileSystem = fileSystem;
    this.#listRoots = listRoots;
  }

  /** Resolves once no work is due. */
  async start(): Promise<void> {
    if (this.#state === 'new') this.#state = 'started';
    this.wake();
    await this.#work;
  }

  stop(): void {
    this.#state = 'stopped';
    this.#cancelTimer?.();
  }

  /** After a failure of the task, a read tries again. */
  add(task: () => Promise<unknown>): void {
    this.#tasks.push(task);
    this.wake();
  }

  /** Call it when the tree has changed. */
  wake(): void {
    if (this.#state === 'started') this.#work ??= Promise.resolve().then(() => this.#run());
  }

  async #run(): Promise<void> {
    let delayMs = 0;
    while (delayMs === 0 && this.#state === 'started') {
      const task = this.#tasks.pop();
      if (task !== undefined) await task().catch(() => undefined);
      else delayMs = await this.#mergeNext().catch(() => retryMs);
      if (this.#tasks.length > 0) delayMs = 0;
    }
    this.#work = undefined;
    this.#cancelTimer?.();
    if (Number.isFinite(delayMs) && this.#state === 'started')
      this.#cancelTimer = this.#options.timers.after(delayMs, () => this.wake());
  }

  /** Returns the time until the next attempt. */
  async #mergeNext(): Promise<number> {
    await this.#store.deleteObsolete();
    let delayMs = Number.POSITIVE_INFINITY;
    for (const { node, dueAtMs } of listMerges(this.#listRoots())) {
      const waitMs = this.#hasRoomFor(node) ? dueAtMs - this.#options.timers.now() : retryMs;
      if (waitMs <= 0) return this.#store.merge(node).then(() => 0);
      delayMs = Math.min(delayMs, waitMs);
    }
    return delayMs;
  }

  #hasRoomFor({ path, archiveBytes }: IndexNode): boolean {
    const { freeBytes, totalBytes } = this.#fileSystem.getSpace(path);
    const keptBytes = Math.min(keptFreeMaxBytes, totalBytes / 10);
    return (
      freeBytes - runFraction * archiveBytes >= Math.max(keptBytes, this.#options.getKeptBytes())
    );
  }
}
