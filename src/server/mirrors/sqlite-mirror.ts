import { Worker } from 'node:worker_threads';
import { StartupError } from '../../common/errors/startup-error.ts';
import { mebibyte } from '../../common/types.ts';
import type { View } from '../../consensus/index.ts';
import type { Entry, LogIndex } from '../../consensus/state/types.ts';
import type { HostContext } from '../../host/core/host-context.ts';
import { estimateJobBytes, getJobId, type JobRecord, jobStates } from '../../machines/jobs/job.ts';
import { type JobsState, jobsSlot } from '../../machines/jobs/state.ts';
import {
  type EntryRow,
  entryRowsMax,
  type JobRow,
  type QueueRow,
  type SqliteBatch,
  type SqliteCommit,
  type SqliteReply,
} from './sqlite-batch.ts';

const writeIntervalMs = 200;
/**
 * Interval at which job changes are collected. It is short because only recent job events are
 * retained, and one large log entry can displace most of them.
 */
const pollIntervalMs = 25;
/**
 * Maximum jobs per message to the SQLite thread. Copying a larger batch would block the event loop.
 */
const jobsPerBatch = 1000;
const jobsMaxBytes = mebibyte;
const entriesMaxBytes = mebibyte;
const readsPerFlush = 16;
const entryTextMaxBytes = 64 * 1024;

type Sources = Pick<HostContext, 'applyLoop' | 'log'> & { readonly view: View };

/**
 * Mirrors jobs, queues and recent log entries to `raft.db` for inspection with SQL. The server
 * never reads the file back; the rows are rebuilt from the state after a restart.
 */
export class SqliteMirror {
  readonly #sources: Sources;
  readonly #thread: Worker;
  readonly #onFailure: (problem: string) => void;
  /** Resolves when the thread exits, even if it crashed long before `close`. */
  readonly #exited: Promise<void>;
  readonly #timers: readonly NodeJS.Timeout[];
  #isBusy = false;
  /** Index of the next job event to process. */
  #nextEvent = 0;
  /** Numbers of the jobs that have changed since the last write. */
  readonly #changedJobIds = new Set<number>();
  readonly #changedQueues = new Set<string>();
  /** The queue settings as of the last write. */
  #configured: JobsState['configured'] | undefined;
  /** Set when job events were missed, as after loading a snapshot: all jobs must be rewritten. */
  #needsRebuild = false;
  /** During a rebuild, the number of the next job to write. */
  #rebuildCursor: number | undefined;
  #nextEntryIndex = 0;
  /**
   * The term, vote and log indexes last written to SQLite, for detecting changes. Empty if log
   * entries remain to be written.
   */
  #written = '';
  /** True while the current transaction has more batches to send. */
  #hasMore = false;

  /** Throws a StartupError when the file cannot be written. */
  static async open(options: {
    readonly path: string;
    readonly sources: Sources;
    readonly onFailure: (problem: string) => void;
  }): Promise<SqliteMirror> {
    const thread = new Worker(new URL('./sqlite-thread.js', import.meta.url), {
      workerData: options.path,
    });
    await new Promise<void>((resolve, reject) => {
      thread.once('message', () => resolve());
      thread.once('error', error => reject(toStartupError(options.path, error)));
    });
    return new SqliteMirror(options, thread);
  }

  private constructor(options: Parameters<typeof SqliteMirror.open>[0], thread: Worker) {
    this.#sources = options.sources;
    this.#onFailure = options.onFailure;
    this.#thread = thread;
    thread.on('message', ({ problem }: SqliteReply) => this.#onReply(problem));
    thread.on('error', ({ message }) => this.#onReply(message));
    this.#exited = new Promise(resolve => thread.once('exit', () => resolve()));
    this.#timers = [
      setInterval(() => this.#collectChanges(), pollIntervalMs),
      setInterval(() => this.#flush(), writeIntervalMs),
    ];
  }

  async close(): Promise<void> {
    for (const timer of this.#timers) clearInterval(timer);
    this.#thread.postMessage('close');
    await this.#exited;
  }

  #onReply(problem: string | undefined): void {
    this.#isBusy = false;
    if (problem === undefined) {
      if (this.#hasMore) setImmediate(() => this.#flush());
      return;
    }
    // Another process holds the database lock. Rebuild once it is released.
    if (/locked|busy/i.test(problem)) {
      this.#needsRebuild = true;
      this.#written = '';
      return;
    }
    for (const timer of this.#timers) clearInterval(timer);
    this.#onFailure(problem);
  }

  #flush(): void {
    if (this.#isBusy || (this.#isWritten() && !this.#hasMore)) return;
    this.#isBusy = true;
    this.#send().catch((error: Error) => this.#onReply(error.message));
  }

  #isWritten(): boolean {
    const { term, vote, commit, appliedIndex } = this.#sources.view;
    return this.#written === [term, vote, commit.index, appliedIndex].join();
  }

  #collectChanges(): void {
    const { events } = this.#jobs;
    this.#needsRebuild ||= this.#nextEvent < events.first;
    if (this.#needsRebuild) this.#changedJobIds.clear();
    else {
      for (let index = this.#nextEvent; index < events.end; index += 1) {
        const { number = 0, queue = '' } = events.get(index) ?? {};
        this.#changedJobIds.add(number);
        this.#changedQueues.add(queue);
      }
    }
    this.#nextEvent = events.end;
  }

  async #send(): Promise<void> {
    this.#collectChanges();
    const isRebuild = this.#needsRebuild;
    if (isRebuild) {
      this.#needsRebuild = false;
      this.#rebuildCursor = 0;
      this.#nextEntryIndex = 0;
      this.#configured = undefined;
    }
    const changes =
      this.#rebuildCursor === undefined ? this.#changedJobs() : this.#nextJobs(this.#rebuildCursor);
    this.#hasMore = this.#rebuildCursor !== undefined || this.#changedJobIds.size > 0;
    const end = this.#hasMore ? undefined : await this.#buildCommit();
    this.#thread.postMessage({ isRebuild, ...changes, end } satisfies SqliteBatch);
  }

  get #jobs(): JobsState {
    return this.#sources.applyLoop.state.states[jobsSlot.name] as JobsState;
  }

  #nextJobs(from: number): Pick<SqliteBatch, 'jobs' | 'removed'> {
    const jobs: JobRow[] = [];
    this.#rebuildCursor = undefined;
    let bytes = 0;
    for (const [number, job] of this.#jobs.table.entries(from)) {
      if (jobs.length === jobsPerBatch || bytes > jobsMaxBytes) {
        this.#rebuildCursor = number;
        break;
      }
      jobs.push(toJobRow(job));
      bytes += estimateJobBytes(job);
    }
    return { jobs, removed: [] };
  }

  #changedJobs(): Pick<SqliteBatch, 'jobs' | 'removed'> {
    const { table } = this.#jobs;
    const jobs: JobRow[] = [];
    const removed: number[] = [];
    let bytes = 0;
    for (const number of this.#changedJobIds) {
      if (jobs.length + removed.length === jobsPerBatch || bytes > jobsMaxBytes) break;
      this.#changedJobIds.delete(number);
      const job = table.get(number);
      if (job === undefined) removed.push(number);
      else {
        jobs.push(toJobRow(job));
        bytes += estimateJobBytes(job);
      }
    }
    return { jobs, removed };
  }

  async #buildCommit(): Promise<SqliteCommit> {
    const { term, vote, commit, appliedIndex } = this.#sources.view;
    const queues = this.#queues();
    const entries = await this.#newEntries(appliedIndex);
    const isCaughtUp = this.#nextEntryIndex > appliedIndex;
    this.#written = isCaughtUp ? [term, vote, commit.index, appliedIndex].join() : '';
    const meta = { term, votedFor: vote, commitIndex: commit.index, appliedIndex };
    return { meta, entries, ...queues };
  }

  /** Returns rows for the changed queues, or for all queues if any queue settings have changed. */
  #queues(): Pick<SqliteCommit, 'queues' | 'areAllQueues'> {
    const { table, configured } = this.#jobs;
    const areAllQueues = configured !== this.#configured;
    const names = areAllQueues ? table.queues().map(([name]) => name) : [...this.#changedQueues];
    this.#configured = configured;
    this.#changedQueues.clear();
    const queues = names.map((name): QueueRow => {
      const queue = table.queue(name);
      return {
        name,
        isPaused: configured.get(name)?.settings.isPaused === true,
        counts: Object.fromEntries(jobStates.map(state => [state, queue?.countOf(state) ?? 0])),
      };
    });
    return { queues, areAllQueues };
  }

  /** Reads the recent log entries that are not written yet, up to a size limit per call. */
  async #newEntries(appliedIndex: number): Promise<readonly EntryRow[]> {
    const { log } = this.#sources;
    this.#nextEntryIndex = Math.max(
      this.#nextEntryIndex,
      appliedIndex - entryRowsMax + 1,
      log.firstIndex,
    );
    const rows: EntryRow[] = [];
    for (let reads = 0; reads < readsPerFlush && this.#nextEntryIndex <= appliedIndex; reads += 1) {
      const entries = await log.read({
        fromIndex: this.#nextEntryIndex as LogIndex,
        throughIndex: appliedIndex as LogIndex,
        maxBytes: entriesMaxBytes,
      });
      rows.push(...entries.map(toEntryRow));
      this.#nextEntryIndex = (entries.at(-1)?.index ?? appliedIndex) + 1;
    }
    return rows;
  }
}

const toEntryRow = ({ index, term, kind, wallMs, payload }: Entry): EntryRow => ({
  ...{ index, term, kind, wallMs, sizeBytes: payload.length },
  payload: payload.length > entryTextMaxBytes ? undefined : payload,
});

function toJobRow(job: JobRecord): JobRow {
  const { number, queue, type, state, priority, run, addedAtMs, changedAtMs, payload } = job;
  return {
    ...{ number, id: getJobId(job), queue, type, state, priority, addedAtMs, changedAtMs, payload },
    attempt: run.attempt,
    worker: run.claim?.worker,
    result: run.result,
    error: run.attempts.at(-1)?.error,
  };
}

function toStartupError(path: string, error: Error): StartupError {
  const isMissing = (error as NodeJS.ErrnoException).code === 'ERR_MODULE_NOT_FOUND';
  return new StartupError(
    isMissing || /Cannot find module/.test(error.message)
      ? '--sqlite needs the package libsql, which is not installed here: npm install libsql'
      : `${path} cannot be written (${error.message}); start without --sqlite, or remove it`,
  );
}
