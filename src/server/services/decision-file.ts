import { createHash } from 'node:crypto';
import { statSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { assertOwnFile } from '../../common/platform/foreign-files.ts';
import { makeDirectories } from '../../common/platform/make-directory.ts';
import { type Decision, type ServicesState, toSortableKey } from '../../machines/services/state.ts';
import { nodeFileSystem } from '../../storage/fs/file-system.ts';
import { syncHandle } from '../../storage/fs/sync-handle.ts';

/** Minimum interval between writes of the file. */
const writeIntervalMs = 500;
/** Delay before retrying a failed write, for example on a full disk. */
const retryDelayMs = 60_000;
/** Lines formatted per write. The event loop runs between writes. */
const linesPerChunk = 250;
const ownPattern = /^\{\s*(?:\}\s*$|"[\da-f]{64}":\s*\{\s*"Term")/;

/** Returns `path`, or `<path>/<server>.json` if `path` is a directory. */
export function resolveDecisionPath(path: string, server: string): string {
  const isDirectory =
    path.endsWith('/') || statSync(path, { throwIfNoEntry: false })?.isDirectory();
  return isDirectory === true ? join(path, `${server}.json`) : path;
}

export type DecisionFileOptions = {
  readonly path: string;
  readonly server: string;
  readonly state: () => ServicesState;
  /** Called after each write, with the number of the last decision in the file. */
  readonly written: (decided: number, durationMs: number) => void;
  readonly failed: (error: Error) => void;
};

/**
 * Exports recent placement decisions to a JSON file. The decisions come from the replicated state,
 * so all servers write the same content without a shared file system. The file is replaced
 * atomically in the background.
 */
export class DecisionFile {
  readonly #options: DecisionFileOptions;
  /** Cache of formatted lines. Decisions are immutable. */
  readonly #lineCache = new WeakMap<Decision, string>();
  #isOutdated = false;
  #writeLoop: Promise<void> | undefined;
  readonly #closeController = new AbortController();

  constructor(options: DecisionFileOptions) {
    this.#options = options;
    this.changed();
  }

  /** Schedules a rewrite of the file. */
  changed(): void {
    this.#isOutdated = true;
    this.#writeLoop ??= this.#runWriteLoop().finally(() => {
      this.#writeLoop = undefined;
    });
  }

  /** Resolves once pending writes have finished. */
  async close(): Promise<void> {
    this.#closeController.abort();
    await this.#writeLoop;
  }

  async #runWriteLoop(): Promise<void> {
    const { signal } = this.#closeController;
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
      await wait(isWritten ? writeIntervalMs : retryDelayMs, undefined, { signal }).catch(
        () => undefined,
      );
    }
  }

  async #write(state: ServicesState): Promise<void> {
    const { path, server, written } = this.#options;
    const startedAtMs = performance.now();
    assertOwnFile(path, ownPattern, 'a log of placement decisions');
    makeDirectories(dirname(path));
    // Include the server's name, because servers on one machine may share the path.
    const tempPath = `${path}.${server}.new`;
    const file = await open(tempPath, 'w', 0o600);
    try {
      for (const chunk of this.#formatChunks(state)) await file.write(chunk);
      await syncHandle(file);
    } finally {
      await file.close();
    }
    await nodeFileSystem.inBackground.rename(tempPath, path);
    await nodeFileSystem.inBackground.syncDirectory(dirname(path));
    written(state.decided, performance.now() - startedAtMs);
  }

  *#formatChunks(state: ServicesState): Generator<string> {
    let lines: string[] = [];
    let prefix = '{\n';
    for (const [, decision] of state.decisions.entries()) {
      lines.push(this.#formatLine(decision, state));
      if (lines.length < linesPerChunk) continue;
      yield prefix + lines.join(',\n');
      prefix = ',\n';
      lines = [];
    }
    yield lines.length === 0 && prefix !== '{\n' ? '\n}\n' : `${prefix}${lines.join(',\n')}\n}\n`;
  }

  #formatLine(decision: Decision, { leaders }: ServicesState): string {
    const cachedLine = this.#lineCache.get(decision);
    if (cachedLine !== undefined) return cachedLine;
    const { number, term, driver, instance, to = null, atMs } = decision;
    const leader = leaders.get(toSortableKey(term))?.node;
    const record = {
      Term: term,
      Command: { ServiceID: instance, Type: `${driver.charAt(0).toUpperCase()}${driver.slice(1)}` },
      Chosen: to,
      Timestamp: new Date(atMs).toISOString(),
    };
    // The decision's key in the file must be stable, so the hash omits the leader's name, which may
    // be recorded up to a second later.
    const key = createHash('sha256')
      .update(`${number} ${JSON.stringify(record)}`)
      .digest('hex');
    const line = `"${key}": ${JSON.stringify({ ...record, Leader: leader ?? null })}`;
    if (leader !== undefined) this.#lineCache.set(decision, line);
    return line;
  }
}
