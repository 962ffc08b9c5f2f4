import { dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { LowSync, type SyncAdapter } from 'lowdb';
import { featureLevels } from '../../common/feature-levels.ts';
import { nextIncarnation } from '../../consensus/state/incarnation.ts';
import type {
  ClusterId,
  Config,
  DirectoryId,
  Divergence,
  KnownBoot,
  NodeId,
  Position,
  Term,
} from '../../consensus/state/types.ts';
import { type FileSystem, isOutOfSpace } from '../fs/file-system.ts';
import type { HardState, MetadataStore } from '../log-store.ts';
import {
  type ArchiveManifest,
  decodeMetadata,
  encodeMetadata,
  type LogWatermark,
  longExtensionFormatVersion,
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
    const temporaryPath = `${this.#path}.new`;
    this.#fileSystem.writeAndSync(temporaryPath, encodeMetadata(document));
    this.#fileSystem.rename(temporaryPath, this.#path);
    this.#fileSystem.syncDirectory(dirname(this.#path));
  }

  /** Writes and syncs a document in the background, without replacing the current one. */
  async stage(document: MetadataDocument): Promise<void> {
    await this.#fileSystem.inBackground.remove(this.#stagedPath);
    const file = await this.#fileSystem.openLogFile(this.#stagedPath);
    try {
      await file.write(Buffer.from(encodeMetadata(document)), 0);
      await file.datasync();
    } finally {
      await file.close();
    }
  }

  /**
   * Replaces the document with the staged one before it returns, because a rename in the background
   * could overwrite a later vote. The result resolves once the replacement is durable.
   */
  installStaged(): Promise<void> {
    this.#fileSystem.rename(this.#stagedPath, this.#path);
    return this.#fileSystem.inBackground.syncDirectory(dirname(this.#path));
  }

  get #stagedPath(): string {
    return `${this.#path}.next`;
  }
}

/** Fields that can be updated in one atomic write. */
export type MetadataPatch = Partial<
  HardState & { readonly logFloor: LogWatermark; readonly archiveFloor: ArchiveManifest }
>;

/** Returns the fields to change now. It is called again whenever time has passed. */
export type GetPatch = () => Pick<MetadataPatch, 'logFloor' | 'archiveFloor' | 'committed'>;

/** Persists the term, vote and configuration. Every change is durable when the call returns. */
export class Metadata implements MetadataStore {
  readonly #db: LowSync<MetadataDocument>;
  readonly #adapter: DurableJsonAdapter;
  #backgroundUpdates: Promise<unknown> = Promise.resolve();

  constructor(adapter: DurableJsonAdapter, initialDocument: MetadataDocument) {
    this.#adapter = adapter;
    this.#db = new LowSync(adapter, initialDocument);
    this.#db.read();
  }

  get clusterName(): string {
    return this.#db.data.clusterName;
  }

  get nodeId(): string {
    return this.#db.data.nodeId;
  }

  get directoryId(): DirectoryId {
    return this.#db.data.directoryId as DirectoryId;
  }

  get incarnation(): number {
    return this.#db.data.incarnation;
  }

  get term(): Term {
    return this.#db.data.term as Term;
  }

  get vote(): NodeId | undefined {
    return this.#db.data.vote as NodeId | undefined;
  }

  get config(): Config | undefined {
    const { config } = this.#db.data;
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
    return this.#db.data.leaseOwedMs;
  }

  get isDeparted(): boolean {
    return this.#db.data.isDeparted;
  }

  get isRecovering(): boolean {
    return this.#db.data.isRecovering;
  }

  get isOutdated(): boolean {
    return this.#db.data.isOutdated;
  }

  get divergence(): Divergence | undefined {
    return this.#db.data.divergence as Divergence | undefined;
  }

  get knownBoots(): readonly KnownBoot[] {
    return this.#db.data.knownBoots as readonly KnownBoot[];
  }

  get committed(): Position | undefined {
    return this.#db.data.committed as Position | undefined;
  }

  get removedFrom(): Position | undefined {
    return this.#db.data.removedFrom as Position | undefined;
  }

  /** The range of entries that the log must contain. Undefined in data from older releases. */
  get logFloor(): LogWatermark | undefined {
    return this.#db.data.logFloor;
  }

  /**
   * The range of journal entries that the archive must contain. Undefined if nothing is archived,
   * and in data from older releases.
   */
  get archiveFloor(): ArchiveManifest | undefined {
    return this.#db.data.archiveFloor;
  }

  /** Rereads the file and describes how it differs from memory. Undefined if they match. */
  get corruption(): string | undefined {
    try {
      const storedDocument = this.#db.adapter.read();
      if (storedDocument === null) return 'the file is missing';
      const matchesMemory = encodeMetadata(storedDocument) === encodeMetadata(this.#db.data);
      return matchesMemory ? undefined : 'the content differs from what this server wrote';
    } catch (error) {
      return (error as Error).message;
    }
  }

  /** Persists a new ID for this boot. Call it before sending any message. `random` is in [0, 1). */
  beginIncarnation(random: number): void {
    this.#write({ ...this.#db.data, incarnation: nextIncarnation(this.incarnation, random) });
  }

  persistVote(term: Term, vote: NodeId | undefined): void {
    this.update({ term, vote });
  }

  persistConfig(config: Config): void {
    this.update({ config });
  }

  /** Atomically updates the given fields. */
  update(patch: MetadataPatch): void {
    this.#write({ ...this.#db.data, ...patch });
  }

  /**
   * Like `update`, but does not block the event loop. All servers start segments and compact at the
   * same entries, so a sync on a busy disk would silence a majority at once.
   */
  updateInBackground(getPatch: GetPatch): Promise<void> {
    const update = this.#backgroundUpdates.then(() => this.#updateInBackground(getPatch));
    this.#backgroundUpdates = update.catch(() => undefined);
    return update;
  }

  async #updateInBackground(getPatch: GetPatch): Promise<void> {
    let staged: MetadataDocument | undefined;
    for (;;) {
      const document = { ...this.#db.data, ...getPatch() };
      if (isDeepStrictEqual(document, this.#db.data)) return;
      // A vote or a truncation may have outdated the staged document.
      if (isDeepStrictEqual(document, staged)) {
        const synced = this.#adapter.installStaged();
        this.#db.data = document;
        return await synced;
      }
      try {
        await this.#adapter.stage(document);
      } catch (error) {
        // Only `update` can use the reserve for the metadata.
        if (isOutOfSpace(error)) return this.update(getPatch());
        throw error;
      }
      staged = document;
    }
  }

  saveCommit(committed: Position): Promise<void> {
    return this.updateInBackground(() =>
      committed.index > (this.committed?.index ?? 0) ? { committed } : {},
    );
  }

  /** Call it before a snapshot of this feature level gets its final name. */
  prepareForSnapshot(commandLevel: number): void {
    const isPrepared = this.#db.data.formatVersion === longExtensionFormatVersion;
    if (isPrepared || commandLevel < featureLevels.longSnapshotExtension) return;
    this.#write({ ...this.#db.data, formatVersion: longExtensionFormatVersion });
  }

  #write(document: MetadataDocument): void {
    const previousDocument = this.#db.data;
    this.#db.data = document;
    try {
      this.#db.write();
    } catch (error) {
      // Roll back, so that memory never holds state that is not on disk.
      this.#db.data = previousDocument;
      throw error;
    }
  }
}
