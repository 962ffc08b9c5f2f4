import { readMemoryStatus } from '../../../client/cluster/memory-status.ts';
import type { ClusterClient } from '../../../client/cluster-client.ts';
import { isPermitted } from '../../../client/write/import-writes.ts';
import { StartupError } from '../../../common/errors/startup-error.ts';
import { formatBytes } from '../../../common/format-bytes.ts';
import { type CheckOptions, SourceCheck } from './check.ts';
import { describeQueue, Findings } from './findings.ts';
import type { RedisSource } from './source.ts';
import type { JobPage, SourceQueue, SourceSettings } from './source-queue.ts';
import { TargetQueue } from './target-queue.ts';
import { truncateJob } from './truncate.ts';
import { Verification } from './verify.ts';

type Phase = 'check' | 'copy' | 'verify';

export type ImportOptions = CheckOptions & {
  /** Empties the cluster's queues of the same names first. */
  readonly replaces: boolean;
  readonly onProgress: (phase: Phase, done: number, total: number) => void;
};

export type ImportResult = {
  readonly queues: number;
  readonly jobs: number;
  /** The jobs that were active in Redis, and now wait. */
  readonly activeJobs: number;
  readonly schedulers: number;
  readonly skippedJobs: number;
  /** The names of the queues that stay in Redis. */
  readonly omittedQueues: readonly string[];
  readonly deletedJobs: number;
  /** False only if workers were allowed, and the copy differs from Redis. */
  readonly isVerified: boolean;
};

const describeTimeoutMs = 5000;

/**
 * Copies BullMQ's queues from Redis, then reads both sides again to verify the copy. The cluster's
 * queues stay paused until then, so that no worker runs a partial copy.
 */
export class BullmqImport {
  readonly #source: RedisSource;
  readonly #client: ClusterClient;
  readonly #options: ImportOptions;
  readonly #copiedSettings = new Map<SourceQueue, SourceSettings>();
  readonly #counts = { jobs: 0, activeJobs: 0, schedulers: 0, skippedJobs: 0 };
  #progress = { phase: 'check' as Phase, done: 0, total: 0 };
  /** Whether the cluster may have been changed so far. */
  hasWritten = false;

  constructor(source: RedisSource, client: ClusterClient, options: ImportOptions) {
    this.#source = source;
    this.#client = client;
    this.#options = options;
  }

  async run(): Promise<ImportResult> {
    const queues = [...this.#source.queues.values()];
    const check = new SourceCheck(this.#source, this.#options);
    await check.checkQueues();
    const deletedJobs = await this.#checkTargets(queues);
    for (const queue of queues) this.#progress.total += await queue.countJobs();
    const memoryBytes = await check.checkContents(count => this.#advance('check', count));
    await this.#checkQuota(memoryBytes, deletedJobs > 0);
    this.hasWritten = true;
    // Removing a child releases its parent, so all queues are paused before any is emptied.
    for (const queue of queues) await this.#toTarget(queue).setPaused(true);
    if (this.#options.replaces) for (const queue of queues) await this.#toTarget(queue).clear();
    for (const queue of queues) await this.#copyQueue(queue);
    await this.#copyAttachments();
    const isVerified = await this.#verify();
    for (const [queue, { isPaused }] of this.#copiedSettings)
      if (!isPaused) await this.#toTarget(queue).setPaused(false);
    const omittedQueues = this.#source.omitted.map(({ name }) => name);
    return { queues: queues.length, omittedQueues, ...this.#counts, deletedJobs, isVerified };
  }

  #toTarget({ name }: SourceQueue): TargetQueue {
    return new TargetQueue(this.#client, name);
  }

  /** Returns the number of jobs that the cluster's queues have. */
  async #checkTargets(queues: readonly SourceQueue[]): Promise<number> {
    const [usedQueues, servedQueues] = [new Findings(), new Findings()];
    let total = 0;
    for (const queue of queues) {
      const subject = describeQueue(queue.name);
      await this.#checkOperation(queue.name);
      const target = this.#toTarget(queue);
      const [jobs, schedulers] = [await target.countJobs(), await target.countSchedulers()];
      if (jobs + schedulers > 0)
        usedQueues.add(`${subject} has ${jobs} jobs and ${schedulers} job schedulers`);
      if (await target.hasWorkers()) servedQueues.add(subject);
      total += jobs;
    }
    if (usedQueues.count > 0 && !this.#options.replaces) {
      throw new StartupError(
        `the cluster already uses these queues:${usedQueues.format()}\n` +
          'Select other queues with --queue, or pass --replace to empty these',
      );
    }
    // Even in a paused queue, a worker makes due jobs ready, which the verification would report.
    if (servedQueues.count > 0) {
      throw new StartupError(
        `workers are connected to the cluster for these queues:${servedQueues.format()}\n` +
          'Stop them until the import has ended. A crashed worker stays listed for a minute',
      );
    }
    return total;
  }

  async #checkOperation(queue: string): Promise<void> {
    if (!(await isPermitted(this.#client, { op: 'bullmq.import', queue, records: [] }))) {
      throw new StartupError(
        `this user needs queues:read, queues:submit and queues:manage on ${describeQueue(queue)}`,
      );
    }
    // The verification reads the jobs back, so a denial must come before the first write.
    await new TargetQueue(this.#client, queue).read('bullmq.jobs', { ids: [] });
  }

  /** The servers enforce the quota. This only refuses early what certainly cannot fit. */
  async #checkQuota(neededBytes: number, freesMemory: boolean): Promise<void> {
    const { leader } = this.#client;
    if (leader === undefined) return;
    // The user may lack the permission to read a server's status.
    const status = await this.#client.describe(leader, describeTimeoutMs).catch(() => undefined);
    const memory = readMemoryStatus(status?.figures ?? []);
    if (memory === undefined) return;
    const freeBytes = Math.max(0, memory.quotaBytes - (freesMemory ? 0 : memory.usedBytes));
    if (neededBytes <= freeBytes) return;
    throw new StartupError(
      `the jobs need at least ${formatBytes(neededBytes)}, but the cluster's memory quota leaves ` +
        `${formatBytes(freeBytes)}; pass --skip-finished, or raise the quota`,
    );
  }

  async #copyQueue(queue: SourceQueue): Promise<void> {
    const target = this.#toTarget(queue);
    const settings = await queue.readSettings();
    this.#copiedSettings.set(queue, settings);
    // The counter comes first, so that an early producer cannot take the ID of a job in Redis.
    await target.store([settings.counters]);
    for (const change of settings.changes) await target.configure(change);
    for await (const { list, jobs, skippedCount } of this.#scanJobs(queue, 'copy')) {
      await target.store(jobs);
      this.#counts.jobs += jobs.length;
      this.#counts.skippedJobs += skippedCount;
      if (list === 'active') this.#counts.activeJobs += jobs.length;
    }
    for await (const schedulers of queue.scanSchedulers()) {
      await target.store(schedulers.flatMap(({ record }) => record ?? []));
      this.#counts.schedulers += schedulers.length;
    }
  }

  /** These refer to jobs of any queue, so they follow all jobs. */
  #copyAttachments(): Promise<void> {
    return this.#source.visitAttachments({
      onKey: (queue, key) => this.#toTarget(queue).store([key]),
      onChildren: async (queue, { pages }) => {
        for await (const links of pages) await this.#toTarget(queue).store(links);
      },
    });
  }

  async #verify(): Promise<boolean> {
    const verification = new Verification();
    for (const queue of this.#copiedSettings.keys()) {
      await verification.compareJobs(this.#toTarget(queue), this.#scanJobs(queue, 'verify'));
      await verification.compareSchedulers(queue, this.#toTarget(queue));
    }
    await this.#source.visitAttachments({
      onKey: (queue, key) => verification.compareKey(queue, this.#toTarget(queue), key),
      onChildren: (queue, set) => verification.compareChildren(this.#toTarget(queue), set),
    });
    // The ID counters come last, because they reveal any job that was added in the meantime.
    for (const [queue, { counters }] of this.#copiedSettings)
      await verification.compareSettings(queue, this.#toTarget(queue), counters.lastId);
    const { differences } = verification;
    if (differences.count === 0) return true;
    const report = `the copy differs from Redis:${differences.format()}\n`;
    if (!this.#options.allowsWorkers)
      throw new StartupError(`${report}Stop all producers and workers on both sides`);
    this.#options.onWarning(`${report}Jobs may be missing or may run twice`);
    return false;
  }

  async *#scanJobs(queue: SourceQueue, phase: Phase): AsyncIterable<JobPage> {
    for await (const page of queue.scanJobs()) {
      yield this.#options.truncates ? { ...page, jobs: page.jobs.map(truncateJob) } : page;
      this.#advance(phase, page.jobs.length + page.danglingIds.length + page.skippedCount);
    }
  }

  #advance(phase: Phase, count: number): void {
    const { phase: previous, done, total } = this.#progress;
    this.#progress = { phase, done: (phase === previous ? done : 0) + count, total };
    this.#options.onProgress(phase, this.#progress.done, total);
  }
}
