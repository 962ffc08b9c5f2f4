import { basename } from 'node:path';
import { setTimeout as after } from 'node:timers/promises';
import { unreachable } from '../../common/assert.ts';
import type { LogIndex } from '../../common/types.ts';
import type { NodeId } from '../../consensus/state/types.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import { gapBeforeLog, type JournalSources } from '../../host/core/journal-reader.ts';
import type { SeqRange } from '../../storage/archive/archive-manifest.ts';
import { nodeFileSystem } from '../../storage/fs/file-system.ts';
import type { LogDamage } from '../../storage/log/check-log.ts';
import { type CheckedFiles, checkFiles, type FoundDamage } from './verify-files.ts';

const healEveryMs = 5000;
const checkEveryMs = 24 * 60 * 60 * 1000;

export type FileKeeperOptions = CheckedFiles & {
  readonly sources: Pick<JournalSources, 'state' | 'log' | 'archive'>;
  readonly bytesPerSecond: number;
  /** Returns the peers from which missing data can be fetched. */
  readonly others: () => readonly NodeId[];
  /** Downloads a range of journal entries from a peer and passes them to `store`. */
  readonly fill: (
    source: NodeId,
    gap: SeqRange,
    keep: (batches: AsyncIterable<ArchivedBatch>) => Promise<void>,
  ) => Promise<void>;
  /** Compacts the log up to `index`. Returns false unless snapshot and archive cover it. */
  readonly dropLogBefore: (index: LogIndex) => Promise<boolean>;
  readonly say: (level: 'info' | 'warn', text: string) => void;
};

/**
 * Detects silent corruption by reading all data files once a day. It restores lost archive entries
 * from peers, repairs other files where possible, and reports the rest.
 */
export class FileKeeper {
  readonly #options: FileKeeperOptions;
  readonly #stopping = new AbortController();
  readonly #damagedSnapshots = new Set<string>();
  #damagedLog: LogDamage[] = [];
  #damagedMetadata: string[] = [];
  readonly #told = new Set<string>();
  #running: Promise<unknown> = Promise.resolve();
  #healing: Promise<void> | undefined;

  constructor(options: FileKeeperOptions) {
    this.#options = options;
  }

  /** Names of the files that are corrupt or missing. */
  get damagedFiles(): readonly string[] {
    const { archive, log, sources } = this.#options;
    const gap = gapBeforeLog(sources);
    const there = log.files.map(file => file.path);
    return [
      ...archive.damagedFiles,
      ...(gap === undefined ? [] : [`entries-*-${gap.firstSeq}-${gap.lastSeq}-*.jrn`]),
      ...this.#damagedLog.map(({ path }) => path).filter(path => there.includes(path)),
      ...this.#unreadableSnapshots(),
      ...this.#damagedMetadata,
    ].map(path => basename(path));
  }

  /** Returns the corrupt snapshots that have not been replaced by newer ones yet. */
  #unreadableSnapshots(): string[] {
    if (this.#damagedSnapshots.size === 0) return [];
    const names = nodeFileSystem.list(this.#options.directory);
    return [...this.#damagedSnapshots].filter(path => names.includes(basename(path)));
  }

  start(): void {
    this.#running = Promise.all([
      this.#repeat(healEveryMs, () => this.#heal()),
      this.#repeat(checkEveryMs, () => this.#check()),
    ]);
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  /** Starts `run` every `intervalMs`, or immediately if the previous pass took longer. */
  async #repeat(everyMs: number, run: () => Promise<void>): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      const startedAt = performance.now();
      await run().catch(({ message }: Error) => {
        if (!signal.aborted) this.#tellOnce(message);
      });
      const restMs = Math.max(0, everyMs - (performance.now() - startedAt));
      await this.#wait(restMs).catch(() => undefined);
    }
  }

  /** Rejects when the server stops. */
  #wait(ms: number): Promise<unknown> {
    return after(ms, undefined, { ref: false, signal: this.#stopping.signal });
  }

  #tellOnce(text: string): void {
    if (this.#told.has(text)) return;
    this.#told.add(text);
    this.#options.say('warn', text);
  }

  /** Runs a repair pass, or joins the one in progress so that nothing is restored twice. */
  #heal(): Promise<void> {
    this.#healing ??= this.#mendAll().finally(() => {
      this.#healing = undefined;
    });
    return this.#healing;
  }

  async #mendAll(): Promise<void> {
    const { archive, sources } = this.#options;
    for (const gap of archive.missing) {
      if (this.#stopping.signal.aborted) return;
      await this.#fill(gap, batches => archive.fill(gap, batches));
    }
    const gap = gapBeforeLog(sources);
    if (gap !== undefined) await this.#fill(gap, batches => archive.extend(gap, batches));
    await this.#dropDamagedLog();
  }

  async #fill(
    gap: SeqRange,
    keep: (batches: AsyncIterable<ArchivedBatch>) => Promise<void>,
  ): Promise<void> {
    const { others, fill, say } = this.#options;
    const { firstSeq, lastSeq } = gap;
    this.#tellOnce(
      `journal entries ${firstSeq} to ${lastSeq} are missing; fetching them from peers`,
    );
    for (const source of others()) {
      // A download that was cancelled by shutdown must not be retried on the next peer.
      if (this.#stopping.signal.aborted) return;
      const isFilled = await fill(source, gap, keep).then(
        () => true,
        () => false,
      );
      if (!isFilled) continue;
      say('info', `restored journal entries ${firstSeq} to ${lastSeq} from ${source}`);
      return;
    }
  }

  /** Discards corrupt log segments that a readable snapshot and the archive cover. */
  async #dropDamagedLog(): Promise<void> {
    const isHeld = this.#unreadableSnapshots().length === 0;
    for (const damage of this.#damagedLog) {
      const { path, why, nextFirstIndex } = damage;
      const isDropped =
        isHeld &&
        nextFirstIndex !== undefined &&
        (await this.#options.dropLogBefore(nextFirstIndex as LogIndex));
      if (isDropped) {
        this.#damagedLog = this.#damagedLog.filter(one => one !== damage);
        this.#options.say(
          'info',
          `discarded the corrupt log file ${path}: the snapshot covers all its entries`,
        );
      } else {
        this.#tellOnce(
          `the log file ${path} is corrupt: ${why}. Nothing is lost as long as the peers ` +
            'have these entries: restart this server to fetch its log from them',
        );
      }
    }
  }

  async #check(): Promise<void> {
    const { bytesPerSecond } = this.#options;
    this.#damagedSnapshots.clear();
    this.#damagedLog = [];
    for await (const found of checkFiles(this.#options, bytesPerSecond, ms => this.#wait(ms))) {
      this.#note(found);
      await this.#heal();
    }
  }

  #note(found: FoundDamage): void {
    switch (found.type) {
      case 'archive':
        this.#tellOnce(found.text);
        break;
      case 'snapshot':
        this.#damagedSnapshots.add(found.path);
        this.#tellOnce(`${found.text}; the next snapshot will replace it`);
        break;
      case 'log':
        this.#damagedLog.push(found.damage);
        break;
      case 'metadata':
        this.#mendMetadata(found.path, found.text);
        break;
      default:
        unreachable(found);
    }
  }

  /** Rewrites the metadata file from the in-memory copy, which equals what was last persisted. */
  #mendMetadata(path: string, why: string): void {
    this.#damagedMetadata = [path];
    this.#options.say('warn', `${path}: ${why}; rewriting it from memory`);
    this.#options.metadata.update({});
    this.#damagedMetadata = [];
  }
}
