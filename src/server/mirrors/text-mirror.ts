import {
  appendFileSync,
  chmodSync,
  existsSync,
  readdirSync,
  renameSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { ClusterEvent } from '../../common/events/cluster-event.ts';
import { escapeControls } from '../../common/events/control-characters.ts';
import { numberOf, ProtocolSentences } from '../../common/events/dump-messages.ts';
import { makeFolder } from '../../common/platform/make-directory.ts';
import { fileSize, rotateIfFull } from '../../common/platform/rotate-file.ts';
import { mebibyte } from '../../common/types.ts';
import type { Entry, LogIndex, NodeId, Term } from '../../consensus/state/types.ts';
import type { Command } from '../../machines/runtime/command.ts';
import { commandTexts } from '../../machines/runtime/command-text.ts';
import { sameEntryMark } from '../../machines/runtime/parse-command-text.ts';
import type { AppliedItem } from '../../machines/runtime/replicated-state.ts';
import { entryTexts } from './entry-texts.ts';
import { measureLogPrefix } from './text-log-prefix.ts';

const flushIntervalMs = 50;
/** Flush early beyond this many bytes of entries: their text takes several times as much heap. */
const pendingMaxBytes = mebibyte;
/** What clients have written is nobody else's business. */
const fileMode = 0o600;
/** Beyond this the dump begins anew, and the one before is kept. */
const dumpMaxBytes = 10 * mebibyte;

/** Size at which logs.txt is rotated, because every start scans it. */
const logMaxBytes = 256 * mebibyte;

/** In the place of entries that came in a snapshot, or stand in an older file. */
export const snapshotWord = 'SNAPSHOT';

/** How much of an operation the dump shows; the log shows all of it. */
const operationMaxLength = 200;

/** What metadata.txt tells. */
export type TermRecord = {
  readonly term: Term;
  readonly commitIndex: LogIndex;
  readonly vote: NodeId | undefined;
};

/** By the digits of its name, unless another server with the same ones stands before it. */
function folderName(options: { readonly self: string; readonly servers?: readonly string[] }) {
  const { self, servers = [] } = options;
  const first = servers.find(server => numberOf(server) === numberOf(self)) ?? self;
  return `logs_node_${first === self ? numberOf(self) : self}`;
}

/**
 * Files for people who want to read what a server does: the applied log, its term and vote, and the
 * protocol's events. Derived from the log and never its source: at a start, what is applied anew is
 * written anew.
 */
export class TextRecords {
  readonly #sentences: ProtocolSentences;
  readonly #folder: string;
  readonly #standing: () => TermRecord;
  readonly #timer: NodeJS.Timeout;
  readonly #onFailure: (error: Error) => void;
  /** What has happened is put into words when it is written: no answer waits for that. */
  #notes: (() => void)[] = [];
  #logLines: string[] = [];
  #dumpLines: string[] = [];
  #pendingBytes = 0;
  #metadata = '';
  /** The entry that was put into words last. */
  #last = { index: 0, term: 0 };
  #hasFailed = false;

  constructor(options: {
    readonly self: NodeId;
    /** The folder of the server's records lies in here. */
    readonly root: string;
    /** All servers that may have theirs there, too, in the order of the file. */
    readonly servers?: readonly string[];
    readonly standing: () => TermRecord;
    /** Entries that are not applied again: their lines, one each, are there already. */
    readonly lineCount: number;
    /** The data directory is empty: what the old lines tell of is nowhere else here. */
    readonly isNew: boolean;
    /** The old lines are kept in that file. */
    readonly onKept: (path: string) => void;
    readonly onFailure: (error: Error) => void;
  }) {
    this.#sentences = new ProtocolSentences(options.self);
    this.#folder = join(options.root, folderName(options));
    this.#standing = options.standing;
    const kept = this.#begin(options.lineCount, options.isNew);
    if (kept !== undefined) options.onKept(kept);
    this.#onFailure = options.onFailure;
    this.#timer = setInterval(() => this.flush(), flushIntervalMs);
  }

  tell(event: ClusterEvent): void {
    this.#note(() => this.#say(event));
  }

  /** A client has asked this leader for what is to stand in the log. */
  requested(command: Command): void {
    this.#note(() => {
      for (const text of commandTexts(command)) {
        this.#say({ type: 'requestReceived', operation: shortened(text) });
      }
    });
  }

  /** An entry has been applied: one line for each of those who share it. */
  applied(entry: Entry, items: readonly AppliedItem[], isLeader: boolean): void {
    this.#note(() => {
      const { term, index } = entry;
      this.#last = { index, term };
      for (const [place, text] of entryTexts(entry).entries()) {
        const mark = place === 0 ? '' : `${sameEntryMark} `;
        this.#logLines.push(`${mark}${effectWord(items[place])}${text} ${term}`);
        this.#say({ type: 'entryApplied', operation: shortened(text), isLeader });
      }
    });
    this.#pendingBytes += entry.payload.length;
    if (this.#pendingBytes > pendingMaxBytes) this.flush();
  }

  /** A snapshot has taken the place of the entries up to `index`: there is one line for all. */
  skippedTo(index: number, term: number): void {
    this.#note(() => {
      this.#last = { index, term };
      this.#logLines.push(`${snapshotWord} ${index} ${term}`);
    });
  }

  close(): void {
    clearInterval(this.#timer);
    this.flush();
  }

  #note(note: () => void): void {
    if (!this.#hasFailed) this.#notes.push(note);
  }

  #say(event: ClusterEvent): void {
    this.#dumpLines.push(...this.#sentences.after(event));
  }

  #path(name: string): string {
    return join(this.#folder, name);
  }

  /** The file that the old lines are in now, if they are kept aside. */
  #begin(lineCount: number, isNew: boolean): string | undefined {
    try {
      makeFolder(this.#folder);
      // Files from before this rule, too: they hold what people have written.
      for (const name of readdirSync(this.#folder)) {
        if (name.endsWith('.txt')) chmodSync(this.#path(name), fileMode);
      }
      if (this.#rotateIfFull('logs', logMaxBytes)) {
        this.#beginLogAnew({ index: lineCount, term: this.#standing().term });
      }
      const path = this.#path('logs.txt');
      const kept = isNew && fileSize(path) > 0 ? this.#keepAside() : undefined;
      this.#append('logs.txt', []);
      truncateSync(path, measureLogPrefix(path, lineCount, snapshotWord));
      this.#append('dump.txt', []);
      return kept;
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      throw new StartupError(
        `the records in ${this.#folder} cannot be written (${code}); ` +
          'mend the permissions, or start without --text-records',
      );
    }
  }

  /**
   * Whatever has happened is in the files, or nothing will be any more: the records serve people,
   * and a server that can still serve the cluster does so without them.
   */
  flush(): void {
    if (this.#hasFailed) return;
    try {
      this.#writeAll();
    } catch (error) {
      this.#hasFailed = true;
      this.#notes = [];
      clearInterval(this.#timer);
      this.#onFailure(error as Error);
    }
  }

  #writeAll(): void {
    this.#pendingBytes = 0;
    for (const note of this.#notes) note();
    this.#notes = [];
    this.#dumpLines.push(...this.#sentences.rest());
    if (this.#logLines.length > 0) this.#append('logs.txt', this.#logLines);
    if (this.#dumpLines.length > 0) this.#append('dump.txt', this.#dumpLines);
    this.#logLines = [];
    this.#dumpLines = [];
    this.#writeMetadata();
    if (this.#rotateIfFull('logs', logMaxBytes)) this.#beginLogAnew(this.#last);
    if (this.#rotateIfFull('dump', dumpMaxBytes)) this.#append('dump.txt', []);
  }

  #rotateIfFull(name: 'logs' | 'dump', maxBytes: number): boolean {
    return rotateIfFull(this.#path(`${name}.txt`), this.#path(`${name}.1.txt`), maxBytes);
  }

  /** The older file is kept until this one is as long. */
  #beginLogAnew({ index, term }: { readonly index: number; readonly term: number }): void {
    this.#write('logs.txt', `${snapshotWord} ${index} ${term}\n`);
  }

  /** One for each time: what is kept aside is never written over. */
  #keepAside(): string {
    let path = this.#path('logs.before.txt');
    for (let count = 2; existsSync(path); count += 1) path = this.#path(`logs.before.${count}.txt`);
    renameSync(this.#path('logs.txt'), path);
    return path;
  }

  #append(name: string, lines: readonly string[]): void {
    const text = lines.map(line => `${escapeControls(line)}\n`).join('');
    appendFileSync(this.#path(name), text, { mode: fileMode });
  }

  #write(name: string, text: string): void {
    writeFileSync(this.#path(name), text, { mode: fileMode });
  }

  #writeMetadata(): void {
    const { term, commitIndex, vote } = this.#standing();
    const voted = vote === undefined ? 'None' : numberOf(vote);
    const text = `Current Term: ${term}\nCommit Length: ${commitIndex}\nVotedFor: ${voted}\n`;
    if (text === this.#metadata) return;
    const isAsLong = Buffer.byteLength(text) === Buffer.byteLength(this.#metadata);
    this.#metadata = text;
    // A file that is replaced is brought to the disk at once: the server would stand still for
    // that twenty times a second.
    if (isAsLong && existsSync(this.#path('metadata.txt'))) {
      writeFileSync(this.#path('metadata.txt'), text, { flag: 'r+' });
      return;
    }
    this.#write('metadata.new', text);
    renameSync(this.#path('metadata.new'), this.#path('metadata.txt'));
  }
}

const shortened = (operation: string): string =>
  operation.length <= operationMaxLength ? operation : `${operation.slice(0, operationMaxLength)}…`;

/** What a reader of the log must know to leave the line out. */
function effectWord(item: AppliedItem | undefined): string {
  if (item === undefined || item.hadEffect) return '';
  const { type } = item.result;
  return type === 'done' || type === 'remembered' ? 'REPEATED ' : 'REFUSED ';
}
