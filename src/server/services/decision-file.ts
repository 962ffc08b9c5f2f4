import { createHash } from 'node:crypto';
import { statSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { makeFolder } from '../../common/platform/make-directory.ts';
import { type Decision, numberKey, type ServicesState } from '../../machines/services/state.ts';
import { nodeFileSystem } from '../../storage/fs/file-system.ts';

/** However much is decided, the file is written no more often than that. */
const pauseMs = 500;
/** A full disk may have room again. */
const retryMs = 60_000;
/** Between two parts of the text, the server hears its peers. */
const linesPerPart = 250;

/** The file of a server: the path, or one in the folder that the path names. */
export function decisionPath(path: string, server: string): string {
  const isFolder = path.endsWith('/') || statSync(path, { throwIfNoEntry: false })?.isDirectory();
  return isFolder === true ? join(path, `${server}.json`) : path;
}

export type DecisionFileOptions = {
  readonly path: string;
  readonly server: string;
  readonly state: () => ServicesState;
  /** Everything up to that decision is in the file; so long the write took. */
  readonly written: (decided: number, tookMs: number) => void;
  readonly failed: (error: Error) => void;
};

/**
 * The newest decisions on services, as the log has them, for people and programs: the same on all
 * servers, without a file system that they share. It is a whole file at every moment, and nothing
 * waits for it.
 */
export class DecisionFile {
  readonly #options: DecisionFileOptions;
  /** Decisions never change, so neither does what is said of them. */
  readonly #lines = new WeakMap<Decision, string>();
  #isOutdated = false;
  #running: Promise<void> | undefined;
  readonly #closing = new AbortController();

  constructor(options: DecisionFileOptions) {
    this.#options = options;
    this.changed();
  }

  /** There is more to be told. */
  changed(): void {
    this.#isOutdated = true;
    this.#running ??= this.#run().finally(() => {
      this.#running = undefined;
    });
  }

  /** Resolves when all that was decided is in the file. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { signal } = this.#closing;
    while (this.#isOutdated) {
      this.#isOutdated = false;
      const isWritten = await this.#write(this.#options.state()).then(
        () => true,
        (error: Error) => {
          this.#options.failed(error);
          return false;
        },
      );
      this.#isOutdated ||= !isWritten && !signal.aborted;
      await wait(isWritten ? pauseMs : retryMs, undefined, { signal }).catch(() => undefined);
    }
  }

  async #write(state: ServicesState): Promise<void> {
    const { path, server, written } = this.#options;
    const startedAt = performance.now();
    makeFolder(dirname(path));
    // Several servers of a machine may have been told the same path.
    const next = `${path}.${server}.new`;
    const file = await open(next, 'w', 0o600);
    try {
      for (const part of this.#partsOf(state)) await file.write(part);
      await file.sync();
    } finally {
      await file.close();
    }
    await nodeFileSystem.inBackground.rename(next, path);
    await nodeFileSystem.inBackground.syncDirectory(dirname(path));
    written(state.decided, performance.now() - startedAt);
  }

  *#partsOf(state: ServicesState): Generator<string> {
    let lines: string[] = [];
    let before = '{\n';
    for (const [, decision] of state.decisions.entries()) {
      lines.push(this.#lineOf(decision, state));
      if (lines.length < linesPerPart) continue;
      yield before + lines.join(',\n');
      before = ',\n';
      lines = [];
    }
    yield lines.length === 0 && before !== '{\n' ? '\n}\n' : `${before}${lines.join(',\n')}\n}\n`;
  }

  #lineOf(decision: Decision, { leaders }: ServicesState): string {
    const known = this.#lines.get(decision);
    if (known !== undefined) return known;
    const { number, term, driver, instance, to = null, atMs } = decision;
    const leader = leaders.get(numberKey(term))?.node;
    const told = {
      Term: term,
      Command: { ServiceID: instance, Type: `${driver.charAt(0).toUpperCase()}${driver.slice(1)}` },
      Chosen: to,
      Timestamp: new Date(atMs).toISOString(),
    };
    // A new leader tells the log of itself within a second: the key must not change by that.
    const key = createHash('sha256')
      .update(`${number} ${JSON.stringify(told)}`)
      .digest('hex');
    const line = `"${key}": ${JSON.stringify({ ...told, Leader: leader ?? null })}`;
    if (leader !== undefined) this.#lines.set(decision, line);
    return line;
  }
}
