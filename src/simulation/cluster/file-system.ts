import type { FileSystem, LogFile } from '../../storage/fs/file-system.ts';
import type { Random } from '../core/random.ts';
import { PathMap, toPosixPath } from './path-map.ts';

type Change =
  | { readonly type: 'write'; readonly offset: number; readonly bytes: Buffer }
  | { readonly type: 'truncate'; readonly sizeBytes: number };
type Inode = {
  synced: Buffer;
  cached: Buffer;
  unsynced: Change[];
  /** Set after a failed sync: the affected data is only in the cache, but is considered clean. */
  hasFailedSync?: boolean;
};
type NameChange =
  | { readonly type: 'link'; readonly path: string; readonly inode: Inode }
  | { readonly type: 'unlink'; readonly path: string }
  | {
      readonly type: 'rename';
      readonly from: string;
      readonly path: string;
      readonly inode: Inode;
    };

/** Thrown once the simulated power has failed. No later operation has any effect. */
export class PowerLoss extends Error {}

const sectorBytes = 512;

function applyChange(content: Buffer, change: Change): Buffer {
  if (change.type === 'truncate') {
    const result = Buffer.alloc(change.sizeBytes);
    content.copy(result);
    return result;
  }
  const end = change.offset + change.bytes.length;
  const result = Buffer.alloc(Math.max(content.length, end));
  content.copy(result);
  change.bytes.copy(result, change.offset);
  return result;
}

/**
 * An in-memory disk with realistic power loss behaviour: any subset of the unsynced changes may
 * survive, both for file contents and for directory entries.
 */
export class SimulatedFileSystem implements FileSystem {
  /** Number of writes, syncs and directory changes so far. */
  operationCount = 0;
  /** Number of open files. */
  openCount = 0;
  readCount = 0;
  readBytes = 0;
  /** The power fails when `operationCount` reaches this value. */
  failsAfter = Number.POSITIVE_INFINITY;
  /** The operation with this number fails with `errorCode`, while the power stays on. */
  errorAt = Number.POSITIVE_INFINITY;
  errorCode = 'ENOSPC';
  readonly #inodesByPath: Map<string, Inode>;
  readonly #durableNames: Map<string, Inode>;
  #unsyncedNames: NameChange[] = [];

  constructor(files: ReadonlyMap<string, Buffer> = new Map()) {
    const inodes = [...files].map(([path, content]): [string, Inode] => [
      path,
      { synced: content, cached: content, unsynced: [] },
    ]);
    this.#inodesByPath = new PathMap(inodes);
    this.#durableNames = new PathMap(inodes);
  }

  /** True once the power has failed. */
  get isOff(): boolean {
    return this.operationCount >= this.failsAfter;
  }

  /** Returns one possible state of the disk after a reboot. */
  afterPowerLoss(random: Random): SimulatedFileSystem {
    const names = new PathMap(this.#durableNames);
    // A journaling file system persists directory changes in order, but others may not.
    const isInOrder = random.chance(0.5);
    const survivingCount = random.below(this.#unsyncedNames.length + 1);
    for (const [index, nameChange] of this.#unsyncedNames.entries()) {
      if (isInOrder ? index < survivingCount : random.chance(0.5))
        applyNameChange(names, nameChange);
    }
    const files = [...names].map(
      ([path, inode]) => [path, contentAfterPowerLoss(inode, random)] as const,
    );
    return new SimulatedFileSystem(new Map(files));
  }

  /** Returns a copy of the disk as a killed process leaves it, including unsynced data. */
  afterKill(): SimulatedFileSystem {
    const disk = new SimulatedFileSystem();
    const copies = new Map<Inode, Inode>();
    const cloneInode = (inode: Inode): Inode => {
      const copy = copies.get(inode) ?? { ...inode, unsynced: [...inode.unsynced] };
      copies.set(inode, copy);
      return copy;
    };
    for (const [path, inode] of this.#inodesByPath) disk.#inodesByPath.set(path, cloneInode(inode));
    for (const [path, inode] of this.#durableNames) disk.#durableNames.set(path, cloneInode(inode));
    disk.#unsyncedNames = this.#unsyncedNames.map(nameChange =>
      nameChange.type === 'unlink'
        ? nameChange
        : { ...nameChange, inode: cloneInode(nameChange.inode) },
    );
    return disk;
  }

  get sizeBytes(): number {
    let sizeBytes = 0;
    for (const { cached } of this.#inodesByPath.values()) sizeBytes += cached.length;
    return sizeBytes;
  }

  paths(): string[] {
    return [...this.#inodesByPath.keys()];
  }

  content(path: string): Buffer {
    return Buffer.from(this.#getInode(path).cached);
  }

  overwrite(path: string, content: Buffer): void {
    Object.assign(this.#getInode(path), { synced: content, cached: content, unsynced: [] });
  }

  openToRead(path: string): Promise<LogFile> {
    return this.#inodesByPath.has(path) ? this.openLogFile(path) : Promise.reject(notFound(path));
  }

  openLogFile(path: string): Promise<LogFile> {
    if (!this.#inodesByPath.has(path)) {
      this.#recordOperation();
      this.#changeName({ type: 'link', path, inode: newInode() });
    }
    const inode = this.#getInode(path);
    let isOpen = true;
    this.openCount += 1;
    const file: LogFile = {
      write: async (buffer, offset) => {
        this.#recordOperation(inode, { type: 'write', offset, bytes: Buffer.from(buffer) });
      },
      writeThrough: async (buffer, offset) => {
        const change: Change = { type: 'write', offset, bytes: Buffer.from(buffer) };
        this.#recordOperation(inode, change);
        // O_DSYNC makes only the bytes of this write durable.
        const otherChanges = inode.unsynced.filter(other => other !== change);
        this.#flush(inode, otherChanges);
        Object.assign(inode, { synced: applyChange(inode.synced, change), unsynced: otherChanges });
      },
      read: async (buffer, offset) => {
        if (!isOpen) throw new Error('file closed');
        this.readCount += 1;
        const part = inode.cached.subarray(offset, offset + buffer.length);
        buffer.set(part);
        this.readBytes += part.length;
        return part.length;
      },
      datasync: async () => {
        this.#flush(inode, []);
        sync(inode);
      },
      truncate: async sizeBytes => this.#recordOperation(inode, { type: 'truncate', sizeBytes }),
      sizeBytes: () => Promise.resolve(inode.cached.length),
      close: async () => {
        if (isOpen) this.openCount -= 1;
        isOpen = false;
      },
    };
    return Promise.resolve(file);
  }

  list(directory: string): readonly string[] {
    const prefix = `${toPosixPath(directory)}/`;
    const within = [...this.#inodesByPath.keys()].filter(path => path.startsWith(prefix));
    return [...new Set(within.map(path => path.slice(directory.length + 1).split('/')[0] ?? ''))];
  }

  readTextIfPresent(path: string): string | undefined {
    return this.#inodesByPath.get(path)?.cached.toString('utf8');
  }

  readonly inBackground: FileSystem['inBackground'] = {
    syncDirectory: async () => this.syncDirectory(),
    rename: async (from, to) => this.rename(from, to),
    remove: async path => this.remove(path),
    removeDirectory: async path => {
      for (const file of this.paths())
        if (file.startsWith(`${toPosixPath(path)}/`)) this.remove(file);
    },
    copy: async (from, to) => {
      this.#recordOperation();
      const inode = newInode();
      this.#changeName({ type: 'link', path: to, inode });
      this.#recordOperation(inode, { type: 'write', offset: 0, bytes: this.content(from) });
      this.#recordOperation();
      sync(inode);
    },
  };

  getSpace(): { readonly freeBytes: number; readonly totalBytes: number } {
    return { freeBytes: 1e12, totalBytes: 1e12 };
  }

  /** Directories are not modelled. They exist only as path prefixes. */
  makeDirectory(): void {
    this.#recordOperation();
  }

  syncDirectory(): void {
    this.#recordOperation();
    for (const nameChange of this.#unsyncedNames) applyNameChange(this.#durableNames, nameChange);
    this.#unsyncedNames = [];
  }

  writeAndSync(path: string, text: string): void {
    this.#recordOperation();
    const inode = newInode();
    this.#changeName({ type: 'link', path, inode });
    this.#recordOperation(inode, { type: 'write', offset: 0, bytes: Buffer.from(text) });
    this.#recordOperation();
    sync(inode);
  }

  rename(from: string, to: string): void {
    this.#recordOperation();
    const inode = this.#getInode(from);
    this.#changeName({ type: 'rename', from, path: to, inode });
  }

  remove(path: string): void {
    if (!this.#inodesByPath.has(path)) return;
    this.#recordOperation();
    this.#changeName({ type: 'unlink', path });
  }

  truncate(path: string, sizeBytes: number): void {
    this.#recordOperation(this.#getInode(path), { type: 'truncate', sizeBytes });
  }

  getSize(path: string): number {
    return this.#inodesByPath.get(path)?.cached.length ?? 0;
  }

  /** A failed flush discards all unsynced changes except `spared`. */
  #flush(inode: Inode, spared: readonly Change[]): void {
    try {
      this.#recordOperation();
    } catch (error) {
      if (!(error instanceof PowerLoss))
        Object.assign(inode, { unsynced: spared, hasFailedSync: true });
      throw error;
    }
  }

  /** Counts an operation and injects any fault. The power may fail before or during the change. */
  #recordOperation(inode?: Inode, change?: Change): void {
    const wasOff = this.isOff;
    if (!wasOff) this.operationCount += 1;
    if (inode !== undefined && change !== undefined && this.operationCount <= this.failsAfter) {
      if (!wasOff) {
        inode.cached = applyChange(inode.cached, change);
        inode.unsynced.push(change);
      }
    }
    if (this.isOff) throw new PowerLoss();
    if (this.operationCount === this.errorAt) {
      throw Object.assign(new Error('no space left on device'), { code: this.errorCode });
    }
  }

  #changeName(nameChange: NameChange): void {
    applyNameChange(this.#inodesByPath, nameChange);
    this.#unsyncedNames.push(nameChange);
  }

  #getInode(path: string): Inode {
    const inode = this.#inodesByPath.get(path);
    if (inode === undefined) throw notFound(path);
    return inode;
  }
}

const notFound = (path: string): Error =>
  Object.assign(new Error(`no such file: ${path}`), { code: 'ENOENT' });

const newInode = (): Inode => ({
  synced: Buffer.alloc(0),
  cached: Buffer.alloc(0),
  unsynced: [],
});

function sync(inode: Inode): void {
  inode.synced = inode.hasFailedSync
    ? inode.unsynced.reduce(applyChange, inode.synced)
    : inode.cached;
  inode.unsynced = [];
}

function applyNameChange(names: Map<string, Inode>, nameChange: NameChange): void {
  if (nameChange.type === 'rename') names.delete(nameChange.from);
  if (nameChange.type === 'unlink') names.delete(nameChange.path);
  else names.set(nameChange.path, nameChange.inode);
}

/** Randomly drops, keeps or tears each unsynced write. */
function contentAfterPowerLoss({ synced, unsynced }: Inode, random: Random): Buffer {
  let content = synced;
  for (const change of unsynced) {
    const outcome = random.below(3);
    if (outcome === 0) continue;
    if (outcome === 1 || change.type === 'truncate') content = applyChange(content, change);
    else content = applyChange(content, tearWrite(change, random));
  }
  return content;
}

function tearWrite({ offset, bytes }: Extract<Change, { type: 'write' }>, random: Random): Change {
  const sectors = Math.ceil(bytes.length / sectorBytes);
  const from = random.below(sectors + 1) * sectorBytes;
  const end = random.chance(0.5) ? bytes.length : Math.min(bytes.length, from + sectorBytes);
  // A write can also tear inside a sector, since not every disk writes sectors atomically.
  const isWithin = from >= bytes.length;
  const part = isWithin ? bytes.subarray(0, random.below(bytes.length)) : bytes.subarray(from, end);
  return { type: 'write', offset: isWithin ? offset : offset + from, bytes: Buffer.from(part) };
}
