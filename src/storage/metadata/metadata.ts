import { dirname } from 'node:path';
import { LowSync, type SyncAdapter } from 'lowdb';
import { nextIncarnation } from '../../consensus/state/incarnation.ts';
import type {
  ClusterId,
  Config,
  DirectoryId,
  KnownBoot,
  NodeId,
  Position,
  Term,
} from '../../consensus/state/types.ts';
import type { FileSystem } from '../fs/file-system.ts';
import type { DurableFacts, MetadataStore } from '../log-store.ts';
import {
  type ArchiveFloor,
  decodeMetadata,
  encodeMetadata,
  type LogFloor,
  type MetadataDocument,
} from './metadata-document.ts';

/**
 * Replaces a document atomically and durably: write a temporary file, fsync it, rename it, then
 * fsync the directory. lowdb's own file adapter does not sync.
 */
export class DurableJsonAdapter implements SyncAdapter<MetadataDocument> {
  readonly #path: string;
  readonly #fileSystem: FileSystem;

  constructor(path: string, fileSystem: FileSystem) {
    this.#path = path;
    this.#fileSystem = fileSystem;
  }

  read(): MetadataDocument | null {
    const text = this.#fileSystem.readTextIfPresent(this.#path);
    return text === undefined ? null : decodeMetadata(text, this.#path);
  }

  write(document: MetadataDocument): void {
    const temporary = `${this.#path}.new`;
    this.#fileSystem.writeAndSync(temporary, encodeMetadata(document));
    this.#fileSystem.rename(temporary, this.#path);
    this.#fileSystem.syncDirectory(dirname(this.#path));
  }
}

/** Fields that can be updated in one atomic write. */
export type MetadataPatch = Partial<
  DurableFacts & { readonly logFloor: LogFloor; readonly archiveFloor: ArchiveFloor }
>;

/** Persists the term, vote and configuration. Every change is durable when the call returns. */
export class Metadata implements MetadataStore {
  readonly #low: LowSync<MetadataDocument>;

  constructor(adapter: SyncAdapter<MetadataDocument>, initial: MetadataDocument) {
    this.#low = new LowSync(adapter, initial);
    this.#low.read();
  }

  get clusterName(): string {
    return this.#low.data.clusterName;
  }

  get nodeId(): string {
    return this.#low.data.nodeId;
  }

  get directoryId(): DirectoryId {
    return this.#low.data.directoryId as DirectoryId;
  }

  get incarnation(): number {
    return this.#low.data.incarnation;
  }

  get term(): Term {
    return this.#low.data.term as Term;
  }

  get vote(): NodeId | undefined {
    return this.#low.data.vote as NodeId | undefined;
  }

  get config(): Config | undefined {
    const { config } = this.#low.data;
    if (config === undefined) return undefined;
    const members = config.members.map(({ id, directoryId, ...member }) => ({
      ...member,
      id: id as NodeId,
      directoryId: directoryId as DirectoryId | undefined,
    }));
    const clusterId = config.clusterId as ClusterId | undefined;
    return { clusterId, id: config.id as Config['id'], members };
  }

  get leaseOwedMs(): number | undefined {
    return this.#low.data.leaseOwedMs;
  }

  get isDeparted(): boolean {
    return this.#low.data.isDeparted;
  }

  get isRecovering(): boolean {
    return this.#low.data.isRecovering;
  }

  get isOutdated(): boolean {
    return this.#low.data.isOutdated;
  }

  get knownBoots(): readonly KnownBoot[] {
    return this.#low.data.knownBoots as readonly KnownBoot[];
  }

  get committed(): Position | undefined {
    return this.#low.data.committed as Position | undefined;
  }

  get removedFrom(): Position | undefined {
    return this.#low.data.removedFrom as Position | undefined;
  }

  /** The log watermark. Undefined in a data directory that predates watermarks. */
  get logFloor(): LogFloor | undefined {
    return this.#low.data.logFloor;
  }

  /** The archive manifest. Undefined if nothing is archived or the directory predates manifests. */
  get archiveFloor(): ArchiveFloor | undefined {
    return this.#low.data.archiveFloor;
  }

  /** Rereads the file and describes how it differs from memory. Undefined if they match. */
  get damage(): string | undefined {
    try {
      const found = this.#low.adapter.read();
      if (found === null) return 'the file is missing';
      const isSame = encodeMetadata(found) === encodeMetadata(this.#low.data);
      return isSame ? undefined : 'the content differs from what this server wrote';
    } catch (error) {
      return (error as Error).message;
    }
  }

  /** Persists a new incarnation. Call this before sending any message. `random` is in [0, 1). */
  beginIncarnation(draw: number): void {
    this.#write({ ...this.#low.data, incarnation: nextIncarnation(this.incarnation, draw) });
  }

  persistVote(term: Term, vote: NodeId | undefined): void {
    this.update({ term, vote });
  }

  persistConfig(config: Config): void {
    this.update({ config });
  }

  /** Atomically updates the given fields. */
  update(patch: MetadataPatch): void {
    this.#write({ ...this.#low.data, ...patch });
  }

  #write(document: MetadataDocument): void {
    const before = this.#low.data;
    this.#low.data = document;
    try {
      this.#low.write();
    } catch (error) {
      // Roll back, so that memory never holds state that is not on disk.
      this.#low.data = before;
      throw error;
    }
  }
}
