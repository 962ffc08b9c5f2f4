import { rmSync } from 'node:fs';
import { parentPort, workerData } from 'node:worker_threads';
import Database from 'libsql';
import { bytesOf } from '../../common/codec/byte-string.ts';
import { readStoredJson } from '../../common/codec/stored-json.ts';
import { jobStates } from '../../machines/jobs/job.ts';
import { entryTexts } from './entry-texts.ts';
import {
  type DatabaseAnswer,
  type DatabaseBatch,
  type DatabaseEnd,
  type EntryRow,
  entryRowsMax,
  type JobRow,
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

const path: string = workerData;
/** How long to wait for a lock held by another process. */
const lockPatienceMs = 5000;
const answer = (problem?: string): void =>
  parentPort?.postMessage({ problem } satisfies DatabaseAnswer);

/** Opens the database. Recreates it if it is corrupt or has a different schema version. */
function open(): Database.Database {
  try {
    const database = new Database(path, { timeout: lockPatienceMs });
    database.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF');
    const [version] = database.prepare('PRAGMA user_version').raw().get() as unknown as [number];
    if (version === schemaVersion) return database;
    database.close();
  } catch (error) {
    if (!isDamage(error)) throw error;
  }
  for (const end of ['', '-wal', '-shm']) rmSync(`${path}${end}`, { force: true });
  const database = new Database(path, { timeout: lockPatienceMs });
  database.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF');
  database.exec(schema);
  return database;
}

const isDamage = (error: unknown): boolean =>
  /not a database|malformed|corrupt/i.test(String((error as Error).message));

const time = (ms: number): string => new Date(ms).toISOString();

class Tables {
  readonly #database: Database.Database;
  readonly #statements = new Map<string, Database.Statement>();
  #isInTransaction = false;

  constructor(database: Database.Database) {
    this.#database = database;
  }

  write({ isAnew, jobs, removed, end }: DatabaseBatch): void {
    if (isAnew && this.#isInTransaction) this.#run('ROLLBACK');
    if (isAnew || !this.#isInTransaction) this.#run('BEGIN IMMEDIATE');
    this.#isInTransaction = true;
    if (isAnew) for (const table of ['jobs', 'raft_log']) this.#run(`DELETE FROM ${table}`);
    for (const job of jobs) this.#putJob(job);
    for (const number of removed) this.#run('DELETE FROM jobs WHERE number = ?', number);
    if (end === undefined) return;
    this.#end(end);
    this.#run('COMMIT');
    this.#isInTransaction = false;
  }

  #end({ meta, entries, queues, areAllQueues }: DatabaseEnd): void {
    const { term, votedFor = null, commitIndex, appliedIndex } = meta;
    this.#run('DELETE FROM raft_meta');
    this.#run(
      'INSERT INTO raft_meta VALUES (?, ?, ?, ?)',
      term,
      votedFor,
      commitIndex,
      appliedIndex,
    );
    for (const entry of entries) this.#putEntry(entry);
    this.#run('DELETE FROM raft_log WHERE "index" <= ?', appliedIndex - entryRowsMax);
    if (areAllQueues) this.#run('DELETE FROM queues');
    const places = ['?', '?', ...jobStates.map(() => '?')].join();
    for (const { name, isPaused, counts } of queues) {
      const each = jobStates.map(state => counts[state] ?? 0);
      this.#run(
        `INSERT OR REPLACE INTO queues VALUES (${places})`,
        name,
        isPaused ? 1 : 0,
        ...each,
      );
    }
  }

  #putJob(job: JobRow): void {
    this.#run(
      'INSERT OR REPLACE INTO jobs VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)',
      ...[job.number, job.id, job.queue, job.type, job.state, job.priority, job.attempt],
      ...[job.worker ?? null, time(job.addedAtMs), time(job.changedAtMs)],
      readStoredJson(job.payload),
      job.result === undefined ? null : readStoredJson(job.result),
      job.error === undefined ? null : bytesOf(job.error).toString(),
    );
  }

  #putEntry({ index, term, kind, wallMs, sizeBytes, payload }: EntryRow): void {
    const text = payload === undefined ? null : entryTexts({ kind, payload }).join('\n');
    const row = [index, term, kind, time(wallMs), sizeBytes, text];
    this.#run('INSERT OR REPLACE INTO raft_log VALUES (?, ?, ?, ?, ?, ?)', ...row);
  }

  #run(sql: string, ...values: readonly (string | number | null)[]): void {
    const statement = this.#statements.get(sql) ?? this.#database.prepare(sql);
    this.#statements.set(sql, statement);
    statement.run(...values);
  }
}

const database = open();
const tables = new Tables(database);
parentPort?.on('message', (batch: DatabaseBatch | 'close') => {
  if (batch === 'close') {
    database.close();
    parentPort?.close();
    return;
  }
  try {
    tables.write(batch);
    answer();
  } catch (error) {
    answer((error as Error).message);
  }
});
answer();
