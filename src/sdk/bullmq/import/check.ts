import { isDeepStrictEqual } from 'node:util';
import { StartupError } from '../../../common/errors/startup-error.ts';
import {
  createImportedJob,
  type Imported,
  type ImportRecord,
} from '../../../machines/bullmq/import-records.ts';
import { configure } from '../../../machines/bullmq/queue-operation.ts';
import { nameMaxBytes } from '../../../machines/jobs/job.ts';
import { jobMemoryBytes } from '../../../machines/jobs/memory.ts';
import { findNameProblem } from '../../../machines/runtime/input-rules.ts';
import { describe, describeQueue, Findings } from './findings.ts';
import { findLimitProblem, findRecordProblem } from './limits.ts';
import { type ChildSet, foreignAdvice, type RedisSource } from './source.ts';
import type { SourceQueue } from './source-queue.ts';
import { truncateJob } from './truncate.ts';

export type CheckOptions = {
  /** Shortens logs, failure reasons and stack traces that exceed the limits. */
  readonly truncates: boolean;
  /** Accepts a source that workers may change during the import. */
  readonly allowsWorkers: boolean;
  readonly onWarning: (message: string) => void;
};

const anyOrigin = { number: 1, name: undefined, addedAtMs: 0 };

/** Reads all of the source, to refuse it before the first write if the copy would lose anything. */
export class SourceCheck {
  readonly #source: RedisSource;
  readonly #options: CheckOptions;
  readonly #problems = new Findings();
  readonly #warnings = new Map<string, Findings>();
  #memoryBytes = 0;
  #hasRefusedHistory = false;

  constructor(source: RedisSource, options: CheckOptions) {
    this.#source = source;
    this.#options = options;
  }

  /** Refuses what a few calls per queue can find. */
  async checkQueues(): Promise<void> {
    this.#warnOfOmittedQueues();
    const busyQueues = new Findings();
    let listsWorkers = true;
    for (const queue of this.#source.queues.values()) {
      const subject = describeQueue(queue.name);
      const nameProblem = findNameProblem(queue.name, nameMaxBytes);
      this.#report(subject, nameProblem && `invalid name, ${nameProblem}; omit it with --queue`);
      const { changes, counters } = await queue.readSettings();
      for (const change of changes)
        this.#report(subject, findLimitProblem(configure.input.change, change));
      this.#checkRecord(subject, counters);
      if (this.#options.allowsWorkers) continue;
      const workerCount = await queue.countWorkers();
      listsWorkers &&= workerCount !== undefined;
      if (workerCount) busyQueues.add(`${subject} has ${workerCount} connected workers`);
      else if (await queue.hasLockedJob()) busyQueues.add(`${subject} has a locked job`);
    }
    if (busyQueues.count > 0) {
      throw new StartupError(
        `workers are using Redis, so jobs could run twice or be missed:${busyQueues.format()}\n` +
          'Stop them and wait for their locks to expire, or pass --allow-workers for a rehearsal',
      );
    }
    if (!listsWorkers)
      this.#options.onWarning('Redis does not list its clients, so idle workers were not detected');
    this.#throwProblems();
  }

  #warnOfOmittedQueues(): void {
    const omitted = new Findings();
    for (const { name, isForeign } of this.#source.omitted)
      omitted.add(`${describeQueue(name)}: ${isForeign ? foreignAdvice : 'not selected'}`);
    if (omitted.count > 0)
      this.#options.onWarning(`these queues are not copied:${omitted.format()}`);
  }

  /** Returns a lower bound of the memory that the jobs will take in the cluster. */
  async checkContents(onJobs: (count: number) => void): Promise<number> {
    for (const queue of this.#source.queues.values()) {
      for await (const { jobs, danglingIds, skippedCount } of queue.scanJobs()) {
        await Promise.all(jobs.map(job => this.#checkJob(queue.name, job)));
        for (const id of danglingIds)
          this.#warn('Redis lists these jobs, but has no data for them', 'job', id, queue.name);
        onJobs(jobs.length + danglingIds.length + skippedCount);
      }
      await this.#checkSchedulers(queue);
    }
    await this.#source.visitAttachments({
      onChildren: (queue, children) => this.#checkChildren(queue.name, children),
      onKey: async (queue, key) =>
        this.#checkRecord(describe('deduplication ID', key.id, queue.name), key),
    });
    this.#throwProblems();
    for (const [title, findings] of this.#warnings)
      this.#options.onWarning(`${title}:${findings.format()}`);
    return this.#memoryBytes;
  }

  async #checkJob(queue: string, original: Imported<'job'>): Promise<void> {
    const {
      id,
      state,
      job: { parent },
    } = original;
    const subject = describe('job', id, queue);
    const job = truncateJob(original);
    const isTruncated = !isDeepStrictEqual(job, original);
    const problem = findRecordProblem(job);
    this.#report(subject, problem);
    this.#hasRefusedHistory ||= problem !== undefined && ['completed', 'failed'].includes(state);
    if (problem === undefined)
      this.#memoryBytes += jobMemoryBytes(createImportedJob(queue, job, anyOrigin));
    if (isTruncated && this.#options.truncates)
      this.#warn('the log, failure reason or stacks of these jobs are shortened', 'job', id, queue);
    else if (isTruncated && problem === undefined)
      this.#report(subject, `${findRecordProblem(original)}; pass --truncate to shorten it`);
    if (parent === undefined || state === 'completed' || this.#source.queues.has(parent.queue))
      return;
    if (await this.#source.hasJob(parent))
      this.#report(subject, `its parent is in ${describeQueue(parent.queue)}; import that too`);
  }

  async #checkSchedulers(queue: SourceQueue): Promise<void> {
    const legacyProblem =
      'BullMQ 6 cannot continue it; replace it using removeRepeatableByKey and upsertJobScheduler';
    const legacyWarning =
      'these repeatable jobs become job schedulers with the same ID; upsert them under that ID, ' +
      'or remove them';
    for await (const schedulers of queue.scanSchedulers()) {
      for (const { id, isLegacy, record } of schedulers) {
        const kind = isLegacy ? 'repeatable job' : 'job scheduler';
        if (record === undefined) this.#report(describe(kind, id, queue.name), legacyProblem);
        else this.#checkRecord(describe(kind, id, queue.name), record);
        if (isLegacy) this.#warn(legacyWarning, kind, id, queue.name);
      }
    }
  }

  async #checkChildren(queue: string, { parentId, status, pages }: ChildSet): Promise<void> {
    const subject = describe('job', parentId, queue);
    const checkAwaited = async ({ child }: Imported<'link'>): Promise<void> => {
      const problem = `it waits for ${describe('job', child.id, child.queue)}`;
      // A worker may have just finished and removed the child.
      if (!this.#options.allowsWorkers && !(await this.#source.hasJob(child)))
        this.#report(subject, `${problem}, which does not exist; remove the parent`);
      else if (!this.#source.queues.has(child.queue))
        this.#report(subject, `${problem}; import that queue too`);
    };
    for await (const links of pages) {
      for (const link of links) this.#checkRecord(subject, link);
      if (status === 'unprocessed') await Promise.all(links.map(checkAwaited));
    }
  }

  #checkRecord(subject: string, record: ImportRecord): void {
    this.#report(subject, findRecordProblem(record));
  }

  #report(subject: string, problem: string | undefined): void {
    if (problem !== undefined) this.#problems.add(`${subject}: ${problem}`);
  }

  #warn(title: string, ...subject: Parameters<typeof describe>): void {
    const findings = this.#warnings.get(title) ?? new Findings();
    this.#warnings.set(title, findings);
    findings.add(describe(...subject));
  }

  #throwProblems(): void {
    if (this.#problems.count === 0) return;
    throw new StartupError(
      `cannot import these parts of Redis:${this.#problems.format()}\n` +
        'Change or remove them in Redis, or select other queues with --queue' +
        (this.#hasRefusedHistory
          ? '. --skip-finished leaves out the finished jobs that no flow needs'
          : ''),
    );
  }
}
