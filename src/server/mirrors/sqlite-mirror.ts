import { StartupError } from '../../common/errors/startup-error.ts';
import { Thread } from '../../common/platform/thread.ts';
import { mebibyte } from '../../common/types.ts';
import type { View } from '../../consensus/index.ts';
import type { Entry, LogIndex } from '../../consensus/state/types.ts';
import type { HostContext } from '../../host/core/host-context.ts';
import type { StateRepair } from '../../host/integrity/state-repair.ts';
import { getState } from '../../machines/contract/draft.ts';
import { estimateJobBytes, getJobId, type JobRecord, jobStates } from '../../machines/jobs/job.ts';
import { type JobsState, jobsSlot } from '../../machines/jobs/state.ts';
import {
  type EntryRow,
  type JobRow,
  logEntryRowsMax,
  type QueueRow,
  type SqliteBatch,
  type SqliteCommit,
  type SqliteRequest,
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
const jobBatchMaxBytes = mebibyte;
const logReadMaxBytes = mebibyte;
const logReadsPerFlushMax = 16;
const entryTextMaxBytes = 64 * 1024;
/** A rebuild begins by deleting all rows, which takes long on a slow disk. */
const threadTimeoutMs = 120_000;

type SqliteThread = Thread<SqliteRequest, string | undefined>;

type MirrorSources = Pick<HostContext, 'applyLoop' | 'log'> & {
  readonly view: View;
  readonly repair: Pick<StateRepair, 'onReplaced'>;
};

/**
 * Mirrors jobs, queues and recent log entries to `raft.db` for inspection with SQL. The server
 * never reads the file back; the rows are rebuilt from the state after a restart.
 */
export class SqliteMirror {
  readonly #sources: MirrorSources;
  readonly #thread: SqliteThread;
  readonly #onFailure: (problem: string) => void;
  readonly #timers: readonly NodeJS.Timeout[];
  #isBatchInFlight = false;
  #isClosed = false;
  /** Index of the next job event to process. */
  #nextEventIndex = 0;
  /** Numbers of the jobs that have changed since the last write. */
  readonly #changedJobNumbers = new Set<number>();
  readonly #changedQueues = new Set<string>();
  /** The queue settings as of the last write. */
  #writtenQueueConfigs: JobsState['configured'] | undefined;
  /** Set when job events were missed, as after loading a snapshot: all jobs must be rewritten. */
  #needsRebuild = false;
  /** During a rebuild, the number of the next job to write. */
  #rebuildCursor: number | undefined;
  #nextEntryIndex = 0;
  /**
   * The term, vote and log indexes last written to SQLite, for detecting changes. Empty if log
   * entries remain to be written.
   */
  #writtenRaftState = '';
  /** True while the current transaction has more batches to send. */
  #hasMoreBatches = false;

  /** Throws a StartupError when the file cannot be written. */
  static async open(options: {
    readonly path: string;
    readonly sources: MirrorSources;
    readonly onFailure: (problem: string) => void;
  }): Promise<SqliteMirror> {
    const thread: SqliteThread = new Thread(new URL('./sqlite-thread.js', import.meta.url), {
      data: options.path,
      timeoutMs: threadTimeoutMs,
    });
    await thread.request('open').catch(({ message }: Error) => {
      throw new StartupError(
        `${options.path} cannot be written (${message}); start without --sqlite, or remove it`,
      );
    });
    return new SqliteMirror(options, thread);
  }

  private constructor(options: Parameters<typeof SqliteMirror.open>[0], thread: SqliteThread) {
    this.#sources = options.sources;
    this.#onFailure = options.onFailure;
    this.#thread = thread;
    options.sources.repair.onReplaced(() => this.#requestRebuild());
    this.#timers = [
      setInterval(() => this.#collectChanges(), pollIntervalMs),
      setInterval(() => this.#flush(), writeIntervalMs),
    ];
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const timer of this.#timers) clearInterval(timer);
    await this.#thread.request('close').catch(() => undefined);
    await this.#thread.stop();
  }

  /** Rewrites all rows at the next flush. */
  #requestRebuild(): void {
    this.#needsRebuild = true;
    this.#writtenRaftState = '';
  }

  #onReply(problem: string | undefined): void {
    if (this.#isClosed) return;
    this.#isBatchInFlight = false;
    if (problem === undefined) {
      if (this.#hasMoreBatches) setImmediate(() => this.#flush());
      return;
    }
    // Another process holds the database lock. Rebuild once it is released.
    if (/locked|busy/i.test(problem)) {
      this.#requestRebuild();
      return;
    }
    for (const timer of this.#timers) clearInterval(timer);
    this.#onFailure(problem);
  }

  #flush(): void {
    if (this.#sources.applyLoop.state.isMidEntry) return;
    if (this.#isBatchInFlight || (this.#isUpToDate() && !this.#hasMoreBatches)) return;
    this.#isBatchInFlight = true;
    void this.#sendBatch()
      .catch((error: Error) => error.message)
      .then(problem => this.#onReply(problem));
  }

  #isUpToDate(): boolean {
    const { term, vote, commit, appliedIndex } = this.#sources.view;
    return this.#writtenRaftState === [term, vote, commit.index, appliedIndex].join();
  }

  #collectChanges(): void {
    const { events } = this.#jobsState;
    this.#needsRebuild ||= this.#nextEventIndex < events.first;
    if (this.#needsRebuild) this.#changedJobNumbers.clear();
    else {
      for (let index = this.#nextEventIndex; index < events.end; index += 1) {
        const { number = 0, queue = '' } = events.get(index) ?? {};
        this.#changedJobNumbers.add(number);
        this.#changedQueues.add(queue);
      }
    }
    this.#nextEventIndex = events.end;
  }

  /** Resolves to the thread's problem, if any. */
  async #sendBatch(): Promise<string | undefined> {
    this.#collectChanges();
    const isRebuild = this.#needsRebuild;
    if (isRebuild) {
      this.#needsRebuild = false;
      this.#rebuildCursor = 0;
      this.#nextEntryIndex = 0;
      this.#writtenQueueConfigs = undefined;
    }
    const changes =
      this.#rebuildCursor === undefined
        ? this.#takeChangedJobs()
        : this.#takeRebuildBatch(this.#rebuildCursor);
    this.#hasMoreBatches = this.#rebuildCursor !== undefined || this.#changedJobNumbers.size > 0;
    const commitRows = this.#hasMoreBatches ? undefined : await this.#buildCommit();
    return this.#thread.request({ isRebuild, ...changes, end: commitRows });
  }

  get #jobsState(): JobsState {
    return getState(this.#sources.applyLoop.state.states, jobsSlot);
  }

  #takeRebuildBatch(from: number): Pick<SqliteBatch, 'jobs' | 'removed'> {
    const jobs: JobRow[] = [];
    this.#rebuildCursor = undefined;
    let bytes = 0;
    for (const [number, job] of this.#jobsState.table.entries(from)) {
      if (jobs.length === jobsPerBatch || bytes > jobBatchMaxBytes) {
        this.#rebuildCursor = number;
        break;
      }
      jobs.push(toJobRow(job));
      bytes += estimateJobBytes(job);
    }
    return { jobs, removed: [] };
  }

  #takeChangedJobs(): Pick<SqliteBatch, 'jobs' | 'removed'> {
    const { table } = this.#jobsState;
    const jobs: JobRow[] = [];
    const removedJobNumbers: number[] = [];
    let bytes = 0;
    for (const number of this.#changedJobNumbers) {
      if (jobs.length + removedJobNumbers.length === jobsPerBatch || bytes > jobBatchMaxBytes)
        break;
      this.#changedJobNumbers.delete(number);
      const job = table.get(number);
      if (job === undefined) removedJobNumbers.push(number);
      else {
        jobs.push(toJobRow(job));
        bytes += estimateJobBytes(job);
      }
    }
    return { jobs, removed: removedJobNumbers };
  }

  async #buildCommit(): Promise<SqliteCommit> {
    const { term, vote, commit, appliedIndex } = this.#sources.view;
    const queues = this.#takeQueueRows();
    const entries = await this.#readNewEntries(appliedIndex);
    const isCaughtUp = this.#nextEntryIndex > appliedIndex && !this.#needsRebuild;
    this.#writtenRaftState = isCaughtUp ? [term, vote, commit.index, appliedIndex].join() : '';
    const meta = { term, votedFor: vote, commitIndex: commit.index, appliedIndex };
    return { meta, entries, ...queues };
  }

  /** Returns rows for the changed queues, or for all queues if any queue settings have changed. */
  #takeQueueRows(): Pick<SqliteCommit, 'queues' | 'areAllQueues'> {
    const { table, configured } = this.#jobsState;
    const areAllQueues = configured !== this.#writtenQueueConfigs;
    const names = areAllQueues ? table.queues().map(([name]) => name) : [...this.#changedQueues];
    this.#writtenQueueConfigs = configured;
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
  async #readNewEntries(appliedIndex: number): Promise<readonly EntryRow[]> {
    const { log } = this.#sources;
    this.#nextEntryIndex = Math.max(
      this.#nextEntryIndex,
      appliedIndex - logEntryRowsMax + 1,
      log.firstIndex,
    );
    const rows: EntryRow[] = [];
    for (
      let readCount = 0;
      readCount < logReadsPerFlushMax && this.#nextEntryIndex <= appliedIndex;
      readCount += 1
    ) {
      const entries = await log.read({
        fromIndex: this.#nextEntryIndex as LogIndex,
        throughIndex: appliedIndex as LogIndex,
        maxBytes: logReadMaxBytes,
      });
      rows.push(...entries.map(toEntryRow));
      this.#nextEntryIndex = (entries.at(-1)?.index ?? appliedIndex) + 1;
    }
    return rows;
  }
}

const toEntryRow = ({ index, term, kind, wallMs, payload }: Entry): EntryRow => ({
  index,
  term,
  kind,
  wallMs,
  sizeBytes: payload.length,
  payload: payload.length > entryTextMaxBytes ? undefined : payload,
});

function toJobRow(job: JobRecord): JobRow {
  const { number, queue, type, state, priority, run, addedAtMs, changedAtMs, payload } = job;
  return {
    number,
    id: getJobId(job),
    queue,
    type,
    state,
    priority,
    addedAtMs,
    changedAtMs,
    payload,
    attempt: run.attempt,
    worker: run.claim?.worker,
    result: run.result,
    error: run.attempts.at(-1)?.error,
  };
}
