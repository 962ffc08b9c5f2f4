import { LRUCache } from 'lru-cache';
import type { SeqRange } from '../../../common/seq-range.ts';
import { mebibyte } from '../../../common/types.ts';
import type { FileSystem, LogFile } from '../../fs/file-system.ts';
import { frameHeaderBytes } from '../../fs/frames.ts';
import { requireFreeSpace } from '../../fs/free-space.ts';
import type { RangeReader } from '../../fs/range-reader.ts';
import { type ArchiveFile, findFileFrom } from '../archive-file.ts';
import type { ArchiveOptions } from '../archive-options.ts';
import { isBlock } from '../block.ts';
import type { DecodedFrame } from '../read-frames.ts';
import { IndexBuilder } from './builder.ts';
import { indexMagic } from './format.ts';
import { mergeRuns } from './merge.ts';
import { DamagedRunError, IndexRun, PageCache } from './run.ts';
import { attach, detachAncestors, getFile, type IndexNode } from './tree.ts';

/** The runs with gaps, and those that the disk could not take, stay in memory, up to this size. */
const unsavedMaxBytes = 32 * mebibyte;
/** A scan lets the event loop run after this many bytes of frames, which take about a millisecond. */
const stepBytes = 64 * 1024;

export type IndexedFiles = {
  /** Yields the intact frames of a file, and records its damage. */
  scan(file: ArchiveFile): AsyncIterable<readonly DecodedFrame[]>;
  /** Reads a whole file, and returns the reason if it is damaged. */
  verify(file: ArchiveFile): Promise<string | undefined>;
  /** Returns the ranges that a file lacks, or undefined if it is not known to be damaged. */
  findDamage(file: ArchiveFile): readonly SeqRange[] | undefined;
  /** Returns the index that was collected while the file was written, if that is still available. */
  takeIndex(file: ArchiveFile): IndexBuilder | undefined;
  /** Returns the files in sequence order. */
  list(): readonly ArchiveFile[];
  onDamagedRun(path: string): void;
};

/** `done` is set once the merge has a file. */
type Merge = { readonly node: IndexNode; isCancelled: boolean; done?: Promise<unknown> };

/**
 * Opens, writes and deletes runs. They are derived data with their own checksums, so a crash may
 * damage them. The run of a file is built whenever it is missing or damaged.
 */
export class RunStore {
  readonly #fileSystem: FileSystem;
  readonly #reader: RangeReader;
  readonly #files: IndexedFiles;
  readonly #options: ArchiveOptions;
  readonly #cache = new PageCache();
  readonly #runs = new WeakMap<IndexNode, Promise<IndexRun | undefined>>();
  readonly #nodes = new WeakMap<IndexRun, IndexNode>();
  readonly #unsaved = new LRUCache<IndexNode, Buffer>({ maxSize: unsavedMaxBytes });
  /** The paths of the merged runs that have left the tree, until they are deleted. */
  readonly #obsoletePaths = new Set<string>();
  /** Builds run one at a time, which bounds their memory. */
  #builds: Promise<unknown> = Promise.resolve();
  #merge: Merge | undefined;
  #isClosed = false;

  constructor(
    fileSystem: FileSystem,
    reader: RangeReader,
    files: IndexedFiles,
    options: ArchiveOptions,
  ) {
    this.#options = options;
    this.#fileSystem = fileSystem;
    this.#reader = reader;
    this.#files = files;
  }

  /** Resolves to undefined if a merged run is unusable. It has then left the tree. */
  get(node: IndexNode): Promise<IndexRun | undefined> {
    return this.#runs.get(node) ?? this.#track(node, this.#open(node));
  }

  /** Builds the run of a new file. A file with the same name may have left another behind. */
  replace(node: IndexNode): Promise<IndexRun | undefined> {
    return this.#runs.get(node) ?? this.#track(node, this.#build(node));
  }

  /** Makes the next `get` open or build the run again. */
  forget(node: IndexNode): void {
    this.#runs.delete(node);
  }

  /** Stops using a damaged run. A new build reads the whole archive file, and so checks that too. */
  async discard({ run, file }: DamagedRunError): Promise<void> {
    const node = this.#nodes.get(run);
    // Concurrent reads find the same damage.
    if (node === undefined) return;
    this.#nodes.delete(run);
    if (file === undefined) this.#reportDamage(node);
    if (node.level === 0) await this.#track(node, this.#build(node));
    else this.#dropMerged(node);
  }

  /** Takes the merged runs above a node out of use. `deleteObsolete` deletes their files. */
  invalidate(node: IndexNode): void {
    const merge = this.#merge;
    if (merge && merge.node.firstSeq <= node.lastSeq && merge.node.lastSeq >= node.firstSeq)
      this.#cancel(merge);
    for (const { path } of detachAncestors(node)) this.#obsoletePaths.add(path);
  }

  async deleteObsolete(): Promise<void> {
    if (this.#merge?.isCancelled) await this.#merge.done;
    for (const path of this.#obsoletePaths) {
      await this.delete(path);
      this.#obsoletePaths.delete(path);
    }
  }

  async delete(path: string): Promise<void> {
    await this.#fileSystem.inBackground.remove(path);
    this.#reader.release(path);
  }

  /** Writes a merged run and adds it to the tree, unless one of its files changes meanwhile. */
  async merge(node: IndexNode): Promise<void> {
    const merge: Merge = { node, isCancelled: false };
    this.#merge = merge;
    const requireWanted = (): void => {
      if (merge.isCancelled || this.#isClosed) throw new Error('the merge was cancelled');
    };
    try {
      const runs: (IndexRun | undefined)[] = [];
      for (const child of node.children) runs.push(await this.get(child));
      await this.deleteObsolete();
      // An unusable child has cancelled the merge too.
      requireWanted();
      if (runs.some(run => run?.gaps.length)) throw new Error('a file of the merge is damaged');
      const task = this.#write(node.path, file =>
        mergeRuns(runs as IndexRun[], node, file, requireWanted),
      );
      merge.done = task.catch(ignore);
      await task;
      requireWanted();
      attach(node);
    } catch (error) {
      if (error instanceof DamagedRunError) await this.discard(error);
      if (!merge.isCancelled) throw error;
    } finally {
      this.#merge = undefined;
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([this.#builds, this.#merge?.done]);
  }

  #cancel(merge: Merge): void {
    merge.isCancelled = true;
    this.#obsoletePaths.add(merge.node.path);
  }

  #track(node: IndexNode, run: Promise<IndexRun | undefined>): Promise<IndexRun | undefined> {
    this.#runs.set(node, run);
    run.then(
      opened => opened && this.#nodes.set(opened, node),
      () => this.#runs.delete(node),
    );
    return run;
  }

  async #open(node: IndexNode): Promise<IndexRun | undefined> {
    const run = await this.#openSaved(node);
    if (run !== undefined) return run;
    if (!(await this.#hasOtherFormat(node))) this.#reportDamage(node);
    if (node.level === 0) return this.#build(node);
    this.#dropMerged(node);
    return undefined;
  }

  async #hasOtherFormat({ path }: IndexNode): Promise<boolean> {
    const [magic] = await this.#reader.read([{ path, offset: 0, sizeBytes: indexMagic.length }]);
    return magic !== undefined && !magic.equals(indexMagic) && /^GRAFTIX\d$/.test(`${magic}`);
  }

  /** A run is missing or empty after a crash, a deletion or on a full disk, which is no damage. */
  #reportDamage({ path }: IndexNode): void {
    if (this.#fileSystem.getSize(path) > 0) this.#files.onDamagedRun(path);
  }

  #dropMerged(node: IndexNode): void {
    const [child] = node.children;
    if (child?.parent === node) this.invalidate(child);
  }

  #openSaved(node: IndexNode): Promise<IndexRun | undefined> {
    const read = async (offset: number, sizeBytes: number): Promise<Buffer | undefined> =>
      (await this.#reader.read([{ path: node.path, offset, sizeBytes }]))[0];
    return IndexRun.open(node, read, this.#cache);
  }

  #build(node: IndexNode): Promise<IndexRun | undefined> {
    const task = this.#builds.then(async () => {
      const { bytes, gaps } = await this.#encode(node);
      // A stored run does not know its gaps, so a search would pass over them.
      const saved = gaps.length > 0 ? undefined : await this.#save(node, bytes).catch(ignore);
      if (saved !== undefined) return saved;
      // The cache would drop a run above its limit, which could then never be read.
      this.#unsaved.set(node, bytes, { size: Math.min(bytes.length, unsavedMaxBytes) });
      const run = await this.#openUnsaved(node);
      return run && Object.assign(run, { gaps });
    });
    this.#builds = task.then(ignore, ignore);
    return task;
  }

  #openUnsaved(node: IndexNode): Promise<IndexRun | undefined> {
    const read = async (offset: number, sizeBytes: number): Promise<Buffer | undefined> =>
      this.#unsaved.get(node)?.subarray(offset, offset + sizeBytes);
    return IndexRun.open(node, read, this.#cache);
  }

  async #encode(node: IndexNode): Promise<{ bytes: Buffer; gaps: readonly SeqRange[] }> {
    const file = getFile(node);
    // The damage may be in a copy of the file that is still open.
    this.#reader.release(file.path);
    const builder = this.#files.takeIndex(file) ?? (await this.#scan(file));
    const steps = builder.encode(node);
    let step = steps.next();
    for (; !step.done; step = steps.next()) await this.#options.timers.yieldToEventLoop();
    return { bytes: step.value, gaps: builder.findGaps(file) };
  }

  async #scan(file: ArchiveFile): Promise<IndexBuilder> {
    const builder = new IndexBuilder();
    const { timers } = this.#options;
    let stepEnd = stepBytes;
    for await (const frames of this.#files.scan(file)) {
      for (const { position, payload, batches } of frames) {
        if (this.#isClosed) throw new Error('the archive is closed');
        const blockBytes = isBlock(payload) ? frameHeaderBytes + payload.length : 0;
        for (const batch of batches) builder.add(batch, position, blockBytes);
        if (position.offset < stepEnd) continue;
        stepEnd = position.offset + stepBytes;
        await timers.yieldToEventLoop();
      }
    }
    return builder;
  }

  async #save(node: IndexNode, bytes: Buffer): Promise<IndexRun | undefined> {
    // The names of streams must not outlive an archive file that was deleted during the build.
    const requireWanted = (): void => {
      if (this.#isClosed || findFileFrom(this.#files.list(), node.firstSeq) !== node.files[0])
        throw new Error('the archive file is no longer in use');
    };
    requireWanted();
    await this.delete(node.path);
    const reserveBytes = this.#options.getKeptBytes();
    requireFreeSpace(this.#fileSystem, node.path, { bytes: bytes.length, reserveBytes });
    await this.#write(node.path, file => file.write(bytes, 0).then(requireWanted));
    return this.#openSaved(node);
  }

  /** Leaves no file behind if `fill` fails. */
  async #write(path: string, fill: (file: LogFile) => Promise<void>): Promise<void> {
    await this.delete(path);
    try {
      const file = await this.#fileSystem.openLogFile(path);
      await fill(file).finally(() => file.close());
    } catch (error) {
      await this.delete(path);
      throw error;
    }
  }
}

const ignore = (): undefined => undefined;
