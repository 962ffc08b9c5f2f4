import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { assertOwnFile } from '../../common/platform/foreign-files.ts';
import { rm } from '../../common/platform/held-files.ts';
import type { EventLog } from '../../logging/event-log.ts';
import { isDatabaseFile } from '../../storage/directory/owned-files.ts';
import type { ServerContext } from '../core/server-context.ts';
import type { ServerOptions } from '../core/server-options.ts';
import { SqliteMirror } from '../mirrors/sqlite-mirror.ts';

/**
 * A SQLite file whose first page lists our tables. Until the first checkpoint, that page lists none:
 * the count at byte 103 is zero.
 */
const ownPattern = /^SQLite format 3\0(?:.*raft_meta|.{87}\0\0)/s;

/** Owns `raft.db`: runs the SQLite mirror if it is enabled, and replaces the file for an erasure. */
export class DatabaseFile {
  readonly #directory: string;
  readonly #isEnabled: boolean;
  readonly #eventLog: EventLog;
  #openMirror: (() => Promise<SqliteMirror | undefined>) | undefined;
  #mirror: SqliteMirror | undefined;
  #tasks: Promise<unknown> = Promise.resolve();

  constructor({ hasDatabase, dataRoot, nodeId }: ServerOptions, eventLog: EventLog) {
    this.#directory = join(dataRoot, nodeId);
    this.#isEnabled = hasDatabase === true;
    this.#eventLog = eventLog;
  }

  /** Starts the mirror if it is enabled. Throws a StartupError if the file cannot be written. */
  async open({ applyLoop, log, repair, diskStatus, host }: ServerContext): Promise<void> {
    if (!this.#isEnabled) return;
    const onFailure = (problem: string): void =>
      this.#eventLog.log('warn', `stopped writing raft.db: ${problem}`);
    const path = this.#requireOwnPath();
    const sources = { applyLoop, log, repair, view: host.view() };
    this.#openMirror = () =>
      SqliteMirror.open({ path, sources, onFailure }).catch((error: Error) => {
        // The server must start on a full disk, or it could not help to free space.
        if (diskStatus().level !== 'full') throw error;
        onFailure(error.message);
        return undefined;
      });
    await this.#restart(() => Promise.resolve());
  }

  /**
   * Deletes the file, because its free pages keep deleted rows, and rebuilds it if the mirror is
   * enabled. An earlier run may have left a file even if it is not.
   */
  erase(): Promise<void> {
    return this.#restart(async () => {
      this.#requireOwnPath();
      const names = (await readdir(this.#directory)).filter(isDatabaseFile);
      for (const name of names) await rm(join(this.#directory, name), { force: true });
    });
  }

  /** Stops the mirror. It reads the log, so close it before the storage. */
  close(): Promise<void> {
    this.#openMirror = undefined;
    return this.#restart(() => Promise.resolve());
  }

  /** Other Raft libraries give their databases the same name. */
  #requireOwnPath(): string {
    const path = join(this.#directory, 'raft.db');
    assertOwnFile(path, ownPattern, 'the SQLite mirror of a server');
    return path;
  }

  #restart(whileClosed: () => Promise<void>): Promise<void> {
    const task = this.#tasks.then(async () => {
      await this.#mirror?.close();
      this.#mirror = undefined;
      await whileClosed();
      this.#mirror = await this.#openMirror?.();
    });
    this.#tasks = task.catch(() => undefined);
    return task;
  }
}
