import { chmodSync, existsSync } from 'node:fs';
import { DatabaseSync, type StatementSync } from 'node:sqlite';
import { toBuffer } from '../../common/codec/byte-string.ts';
import { readStoredJson } from '../../common/codec/stored-json.ts';
import { rmSync } from '../../common/platform/held-files.ts';
import { createPrivateFile, privateFileMode } from '../../common/platform/private-files.ts';
import { serveRequests } from '../../common/platform/thread.ts';
import { joinParent } from '../../common/platform/thread-channel.ts';
import { jobStates } from '../../machines/jobs/job.ts';
import { formatEntry } from './format-entry.ts';
import {
  type EntryRow,
  type JobRow,
  logEntryRowsMax,
  type SqliteBatch,
  type SqliteCommit,
  type SqliteRequest,
} from './sqlite-batch.ts';

/*
 * Worker thread that writes raft.db, so that SQLite never blocks the server's event loop. The file
 * can always be rebuilt, so it is not fsynced, and a crash may lose the last transaction.
 */

/** Increment on every schema change. A file with a different version is recreated. */
const schemaVersion = 1;
const counts = jobStates.map(state => `${state} INTEGER NOT NULL`).join(', ');
const schema = `
  CREATE TABLE raft_meta (term INTEGER NOT NULL, voted_for TEXT, commit_index INTEGER NOT NULL,
    applied_index INTEGER NOT NULL);
  CREATE TABLE raft_log ("index" INTEGER PRIMARY KEY, term INTEGER NOT NULL, kind TEXT NOT NULL,
    time TEXT NOT NULL, bytes INTEGER NOT NULL, text TEXT);
  CREATE TABLE jobs (number INTEGER PRIMARY KEY, id TEXT NOT NULL, queue TEXT NOT NULL,
    type TEXT NOT NULL, state TEXT NOT NULL, priority INTEGER NOT NULL, attempt INTEGER NOT NULL,
    worker TEXT, added_at TEXT NOT NULL, changed_at TEXT NOT NULL, payload TEXT NOT NULL,
    result TEXT, error TEXT);
  CREATE INDEX jobs_by_state ON jobs (queue, state);
  CREATE INDEX jobs_by_id ON jobs (id);
  CREATE TABLE queues (name TEXT PRIMARY KEY, paused INTEGER NOT NULL, ${counts});
  PRAGMA user_version = ${schemaVersion};`;

const path = joinParent<string>().data;
const files = [path, `${path}-wal`, `${path}-shm`];
/** How long to wait for a lock held by another process. */
const busyTimeoutMs = 5000;

/** Opens the database. Recreates it if it is corrupt or has a different schema version. */
function openDatabase(): DatabaseSync {
  try {
    const database = connect();
    const version = database.prepare('PRAGMA user_version').get()?.['user_version'];
    if (version === schemaVersion) return database;
    database.close();
  } catch (error) {
    if (!isCorruptionError(error)) throw error;
  }
  for (const file of files) rmSync(file, { force: true });
  const database = connect();
  database.exec(schema);
  return database;
}

function connect(): DatabaseSync {
  // SQLite would create a file that every account can read. It gives the others the mode of this one.
  if (!existsSync(path)) createPrivateFile(path, '');
  for (const file of files.filter(existsSync)) chmodSync(file, privateFileMode);
  const database = new DatabaseSync(path, { timeout: busyTimeoutMs });
  database.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF');
  return database;
}

const isCorruptionError = (error: unknown): boolean =>
  /not a database|malformed|corrupt/i.test(String((error as Error).message));

const formatTime = (ms: number): string => new Date(ms).toISOString();

class TableWriter {
  readonly #database: DatabaseSync;
  readonly #statements = new Map<string, StatementSync>();
  #isInTransaction = false;

  constructor(database: DatabaseSync) {
    this.#database = database;
  }

  write({ isRebuild, jobs, removed, end }: SqliteBatch): void {
    if (isRebuild && this.#isInTransaction) this.#execute('ROLLBACK');
    if (isRebuild || !this.#isInTransaction) this.#execute('BEGIN IMMEDIATE');
    this.#isInTransaction = true;
    if (isRebuild) for (const table of ['jobs', 'raft_log']) this.#execute(`DELETE FROM ${table}`);
    for (const job of jobs) this.#putJob(job);
    for (const number of removed) this.#execute('DELETE FROM jobs WHERE number = ?', number);
    if (end === undefined) return;
    this.#writeCommitRows(end);
    this.#execute('COMMIT');
    this.#isInTransaction = false;
  }

  #writeCommitRows({ meta, entries, queues, areAllQueues }: SqliteCommit): void {
    const { term, votedFor = null, commitIndex, appliedIndex } = meta;
    this.#execute('DELETE FROM raft_meta');
    this.#execute(
      'INSERT INTO raft_meta VALUES (?, ?, ?, ?)',
      term,
      votedFor,
      commitIndex,
      appliedIndex,
    );
    for (const entry of entries) this.#putEntry(entry);
    this.#execute('DELETE FROM raft_log WHERE "index" <= ?', appliedIndex - logEntryRowsMax);
    if (areAllQueues) this.#execute('DELETE FROM queues');
    const placeholders = ['?', '?', ...jobStates.map(() => '?')].join();
    for (const { name, isPaused, counts } of queues) {
      const stateCounts = jobStates.map(state => counts[state] ?? 0);
      this.#execute(
        `INSERT OR REPLACE INTO queues VALUES (${placeholders})`,
        name,
        isPaused ? 1 : 0,
        ...stateCounts,
      );
    }
  }

  #putJob(job: JobRow): void {
    this.#execute(
      'INSERT OR REPLACE INTO jobs VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)',
      ...[job.number, job.id, job.queue, job.type, job.state, job.priority, job.attempt],
      ...[job.worker ?? null, formatTime(job.addedAtMs), formatTime(job.changedAtMs)],
      readStoredJson(job.payload),
      job.result === undefined ? null : readStoredJson(job.result),
      job.error === undefined ? null : toBuffer(job.error).toString(),
    );
  }

  #putEntry({ index, term, kind, wallMs, sizeBytes, payload }: EntryRow): void {
    const text = payload === undefined ? null : formatEntry({ kind, payload }).join('\n');
    const row = [index, term, kind, formatTime(wallMs), sizeBytes, text];
    this.#execute('INSERT OR REPLACE INTO raft_log VALUES (?, ?, ?, ?, ?, ?)', ...row);
  }

  #execute(sql: string, ...values: readonly (string | number | null)[]): void {
    const statement = this.#statements.get(sql) ?? this.#database.prepare(sql);
    this.#statements.set(sql, statement);
    statement.run(...values);
  }
}

const database = openDatabase();
const tableWriter = new TableWriter(database);
serveRequests((request: SqliteRequest): string | undefined => {
  try {
    if (request === 'close') database.close();
    else if (request !== 'open') tableWriter.write(request);
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
});
