import {
  appendFileSync,
  chmodSync,
  existsSync,
  readdirSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { ClusterEvent } from '../../common/events/cluster-event.ts';
import { escapeControls } from '../../common/events/control-characters.ts';
import { DumpFormatter, getNodeNumber } from '../../common/events/dump-messages.ts';
import { assertOwnFile, isForeignFile } from '../../common/platform/foreign-files.ts';
import { renameSync, rmSync } from '../../common/platform/held-files.ts';
import { isOutOfSpaceCode } from '../../common/platform/out-of-space.ts';
import { createPrivateFolder, privateFileMode } from '../../common/platform/private-files.ts';
import { fileSize, rotateIfFull } from '../../common/platform/rotate-file.ts';
import { mebibyte } from '../../common/types.ts';
import type { Entry, LogIndex, NodeId, Term } from '../../consensus/state/types.ts';
import type { Command } from '../../machines/runtime/command.ts';
import { formatCommand } from '../../machines/runtime/encoding/command-text.ts';
import { continuationMarker } from '../../machines/runtime/encoding/parse-command-text.ts';
import type { AppliedItem } from '../../machines/runtime/replicated-state.ts';
import { formatAppliedEntry } from './format-entry.ts';
import { deleteTextRecords, mirrorDirectoryName } from './text-files.ts';
import { measureLogPrefix } from './text-log-prefix.ts';

const flushIntervalMs = 50;
/** Flush early beyond this many bytes of entries: their text takes several times as much heap. */
const pendingMaxBytes = mebibyte;
/** Size at which dump.txt is rotated. One previous file is kept. */
const dumpMaxBytes = 10 * mebibyte;

/** Size at which logs.txt is rotated, because every start scans it. */
const logMaxBytes = 256 * mebibyte;

/** Each line of logs.txt ends with a term. The first line may be longer than what is read. */
const ownLogPattern = /^[^\n]*(?: \d+\n|$)/;

/** First word of a logs.txt line that replaces entries covered by a snapshot or a rotated file. */
export const snapshotMarker = 'SNAPSHOT';

/** Operations are truncated to this length in dump.txt. logs.txt has them in full. */
const operationMaxLength = 200;

/** The contents of metadata.txt. */
export type MirroredMetadata = {
  readonly term: Term;
  readonly commitIndex: LogIndex;
  readonly vote: NodeId | undefined;
};

/**
 * Writes human-readable copies of the applied log (logs.txt), the term and vote (metadata.txt) and
 * protocol events (dump.txt). They are never used for recovery: entries that are replayed after a
 * restart are written again.
 */
export class TextMirror {
  readonly #formatter: DumpFormatter;
  readonly #directory: string;
  readonly #readMetadata: () => MirroredMetadata;
  readonly #timer: NodeJS.Timeout;
  readonly #onFailure: (error: Error) => void;
  /** Formatting work, deferred to the next flush so that it does not delay responses. */
  #deferredTasks: (() => void)[] = [];
  #logLines: string[] = [];
  #dumpLines: string[] = [];
  #pendingBytes = 0;
  #writtenMetadataText = '';
  /** Position of the last formatted entry. */
  #lastPosition = { index: 0, term: 0 };
  #hasFailed = false;

  constructor(options: {
    readonly self: NodeId;
    /** Parent of the `logs_node_N` directory. */
    readonly root: string;
    /** All servers that may share `root`, in the order of the configuration file. */
    readonly servers?: readonly string[];
    readonly readMetadata: () => MirroredMetadata;
    /** Number of entries that will not be replayed. Their existing lines are kept. */
    readonly lineCount: number;
    /** True if the data directory is empty, so an existing logs.txt is the only local copy. */
    readonly isNew: boolean;
    /** Called with the path under which an existing logs.txt was preserved. */
    readonly onPreserved: (path: string) => void;
    readonly onFailure: (error: Error) => void;
  }) {
    this.#formatter = new DumpFormatter(options.self);
    this.#directory = join(options.root, mirrorDirectoryName(options));
    this.#readMetadata = options.readMetadata;
    this.#onFailure = options.onFailure;
    const preservedPath = this.#prepareFiles(options.lineCount, options.isNew);
    if (preservedPath !== undefined) options.onPreserved(preservedPath);
    this.#timer = setInterval(() => this.flush(), flushIntervalMs);
  }

  emit(event: ClusterEvent): void {
    this.#defer(() => this.#dumpEvent(event));
  }

  /** Records that this leader has received a command from a client. */
  requested(command: Command): void {
    this.#defer(() => {
      for (const text of formatCommand(command).flatMap(lines => lines.split('\n'))) {
        this.#dumpEvent({ type: 'requestReceived', operation: truncateOperation(text) });
      }
    });
  }

  /** Records an applied entry, with one line for each request batched in it. */
  applied(entry: Entry, items: readonly AppliedItem[], isLeader: boolean): void {
    this.#defer(() => {
      const { term, index } = entry;
      this.#lastPosition = { index, term };
      for (const [offset, { prefix, text }] of formatAppliedEntry(entry, items).entries()) {
        const linePrefix = offset === 0 ? '' : `${continuationMarker} `;
        this.#logLines.push(`${linePrefix}${prefix}${text} ${term}`);
        this.#dumpEvent({ type: 'entryApplied', operation: truncateOperation(text), isLeader });
      }
    });
    this.#pendingBytes += entry.payload.length;
    if (this.#pendingBytes > pendingMaxBytes) this.flush();
  }

  /** Records, in a single line, that a snapshot has replaced the entries up to `index`. */
  skippedTo(index: number, term: number): void {
    this.#defer(() => {
      this.#lastPosition = { index, term };
      this.#logLines.push(`${snapshotMarker} ${index} ${term}`);
    });
  }

  /** Starts a new logs.txt after a repair, because its lines may describe wrong entries. */
  startOver(): void {
    this.#defer(() => {
      this.#logLines = [];
      renameSync(this.#resolvePath('logs.txt'), this.#resolvePath('logs.diverged.txt'));
      rmSync(this.#resolvePath('logs.1.txt'), { force: true });
      this.#startNewLog(this.#lastPosition);
    });
    this.flush();
  }

  /** Deletes all records up to the last applied entry, at `position`. Throws if any remain. */
  erase(position: { readonly index: number; readonly term: number }): void {
    this.flush();
    deleteTextRecords(this.#directory);
    this.#defer(() => {
      this.#startNewLog(position);
      this.#append('dump.txt', []);
    });
    this.flush();
  }

  close(): void {
    clearInterval(this.#timer);
    this.flush();
  }

  #defer(task: () => void): void {
    if (!this.#hasFailed) this.#deferredTasks.push(task);
  }

  #dumpEvent(event: ClusterEvent): void {
    this.#dumpLines.push(...this.#formatter.format(event));
  }

  #resolvePath(name: string): string {
    return join(this.#directory, name);
  }

  /** Prepares the files. Returns the new path of the previous logs.txt if it was preserved. */
  #prepareFiles(lineCount: number, isNew: boolean): string | undefined {
    try {
      createPrivateFolder(this.#directory);
      assertOwnFile(this.#resolvePath('metadata.txt'), /^Current Term: /, 'a text record');
      // Existing files may have looser permissions, and they contain client data too.
      for (const name of readdirSync(this.#directory)) {
        if (name.endsWith('.txt')) chmodSync(this.#resolvePath(name), privateFileMode);
      }
      const path = this.#resolvePath('logs.txt');
      const isOtherLog = (isNew && fileSize(path) > 0) || isForeignFile(path, ownLogPattern);
      const preservedPath = isOtherLog ? this.#preserveOldLog() : undefined;
      if (this.#rotateIfFull('logs', logMaxBytes)) {
        this.#startNewLog({ index: lineCount, term: this.#readMetadata().term });
      }
      this.#append('logs.txt', []);
      truncateSync(path, measureLogPrefix(path, lineCount, snapshotMarker));
      this.#append('dump.txt', []);
      return preservedPath;
    } catch (error) {
      if (error instanceof StartupError) throw error;
      // The server must start on a full disk, or it could not help to free space.
      if (isOutOfSpaceCode(error)) {
        this.#fail(error as Error);
        return undefined;
      }
      const { code } = error as NodeJS.ErrnoException;
      throw new StartupError(
        `cannot write text records to ${this.#directory} (${code}); fix the permissions, or ` +
          'start without --text-records',
      );
    }
  }

  /**
   * Writes all pending lines. A failure disables the mirror permanently but does not stop the
   * server, because the files are only a diagnostic aid.
   */
  flush(): void {
    if (this.#hasFailed) return;
    try {
      this.#writeAll();
    } catch (error) {
      clearInterval(this.#timer);
      this.#fail(error as Error);
    }
  }

  #fail(error: Error): void {
    this.#hasFailed = true;
    this.#deferredTasks = [];
    this.#onFailure(error);
  }

  #writeAll(): void {
    this.#pendingBytes = 0;
    for (const task of this.#deferredTasks) task();
    this.#deferredTasks = [];
    this.#dumpLines.push(...this.#formatter.flush());
    if (this.#logLines.length > 0) this.#append('logs.txt', this.#logLines);
    if (this.#dumpLines.length > 0) this.#append('dump.txt', this.#dumpLines);
    this.#logLines = [];
    this.#dumpLines = [];
    this.#writeMetadata();
    if (this.#rotateIfFull('logs', logMaxBytes)) this.#startNewLog(this.#lastPosition);
    if (this.#rotateIfFull('dump', dumpMaxBytes)) this.#append('dump.txt', []);
  }

  #rotateIfFull(name: 'logs' | 'dump', maxBytes: number): boolean {
    return rotateIfFull(
      this.#resolvePath(`${name}.txt`),
      this.#resolvePath(`${name}.1.txt`),
      maxBytes,
    );
  }

  /** Starts a new logs.txt after rotation, with a marker for the entries that precede it. */
  #startNewLog({ index, term }: { readonly index: number; readonly term: number }): void {
    this.#write('logs.txt', `${snapshotMarker} ${index} ${term}\n`);
  }

  /** Renames logs.txt to an unused name, so that no earlier copy is overwritten. */
  #preserveOldLog(): string {
    let path = this.#resolvePath('logs.before.txt');
    for (let count = 2; existsSync(path); count += 1)
      path = this.#resolvePath(`logs.before.${count}.txt`);
    renameSync(this.#resolvePath('logs.txt'), path);
    return path;
  }

  #append(name: string, lines: readonly string[]): void {
    const text = lines.map(line => `${escapeControls(line)}\n`).join('');
    appendFileSync(this.#resolvePath(name), text, { mode: privateFileMode });
  }

  #write(name: string, text: string): void {
    writeFileSync(this.#resolvePath(name), text, { mode: privateFileMode });
  }

  #writeMetadata(): void {
    const { term, commitIndex, vote } = this.#readMetadata();
    const votedFor = vote === undefined ? 'None' : getNodeNumber(vote);
    const text = `Current Term: ${term}\nCommit Length: ${commitIndex}\nVotedFor: ${votedFor}\n`;
    if (text === this.#writtenMetadataText) return;
    const isSameLength = Buffer.byteLength(text) === Buffer.byteLength(this.#writtenMetadataText);
    this.#writtenMetadataText = text;
    // Overwrite in place if possible. Replacing a file makes the file system flush it, which would
    // block the event loop twenty times a second.
    if (isSameLength && existsSync(this.#resolvePath('metadata.txt'))) {
      writeFileSync(this.#resolvePath('metadata.txt'), text, { flag: 'r+' });
      return;
    }
    this.#write('metadata.new', text);
    renameSync(this.#resolvePath('metadata.new'), this.#resolvePath('metadata.txt'));
  }
}

const truncateOperation = (operation: string): string =>
  operation.length <= operationMaxLength ? operation : `${operation.slice(0, operationMaxLength)}…`;
