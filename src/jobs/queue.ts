import type { JobBody } from '../gateway/job-body.ts';
import type { WrittenJob } from '../gateway/new-jobs.ts';
import type { WrittenSettings } from '../gateway/queue-settings.ts';
import { isAtRest, type JobState } from '../machines/jobs/job.ts';
import type { AddedJob, JobDoor, QueueBody } from './door.ts';
import { type Cluster, doorTo } from './open-door.ts';

/** What may be said of a job beside its type and data: see the table in docs/http.md. */
export type JobOptions = Omit<WrittenJob, 'queue' | 'type' | 'payload' | 'runAt'> & {
  readonly runAt?: Date | string | number | undefined;
};
export type NewJobOfQueue<Data> = JobOptions & { readonly type: string; readonly data: Data };

/** Adds jobs to one queue, and asks what has become of them. */
export class Queue<Data = unknown> {
  readonly name: string;
  readonly #door: JobDoor;

  /** An answer is waited for so long: 30 s, unless `patienceMs` says otherwise. */
  constructor(cluster: Cluster, name: string, options: { readonly patienceMs?: number } = {}) {
    this.name = name;
    this.#door = doorTo(cluster, options);
  }

  /** Resolves when the job is on a majority's disks. */
  async add(type: string, data: Data, options: JobOptions = {}): Promise<AddedJob> {
    const [added] = await this.addBulk([{ ...options, type, data }]);
    return added as AddedJob;
  }

  /** All of them or none, up to 10,000. */
  addBulk(jobs: readonly NewJobOfQueue<Data>[]): Promise<readonly AddedJob[]> {
    return this.#door.add(
      jobs.map(({ data = null, runAt, ...job }) =>
        Object.assign(job, {
          queue: this.name,
          payload: data,
          runAt: runAt instanceof Date ? runAt.toISOString() : runAt,
        }),
      ),
    );
  }

  /** All about a job, as `GET /v1/jobs/{id}` tells it; undefined when there is none. */
  get(id: string): Promise<JobBody | undefined> {
    return this.#door.get(id, { waitMs: 0 });
  }

  /** Resolves when the job is at rest, or after so long with how it is then. */
  async finished(id: string, { waitMs = Number.POSITIVE_INFINITY } = {}): Promise<JobBody> {
    const endsAt = Date.now() + waitMs;
    for (;;) {
      const leftMs = Math.max(1, Math.min(30_000, endsAt - Date.now()));
      const job = await this.#door.get(id, { waitMs: leftMs });
      if (job === undefined) throw new Error(`there is no job ${JSON.stringify(id)} any more`);
      if (isAtRest({ state: job.state as JobState }) || Date.now() >= endsAt) return job;
    }
  }

  /** Its worker hears of it within a second, and its token is void at once. */
  cancel(id: string): Promise<void> {
    return this.#door.steer(id, 'cancel');
  }

  /** Begins anew with one that came to nothing. */
  retry(id: string): Promise<void> {
    return this.#door.steer(id, 'retry');
  }

  /** It waits no longer. */
  promote(id: string): Promise<void> {
    return this.#door.steer(id, 'promote');
  }

  pause(): Promise<void> {
    return this.configure({ paused: true });
  }

  resume(): Promise<void> {
    return this.configure({ paused: false });
  }

  /** Settings of the queue in the whole cluster: see docs/http.md. */
  configure(settings: WrittenSettings): Promise<void> {
    return this.#door.configure(this.name, settings);
  }

  /** How many jobs are in each state, and its settings. */
  describe(): Promise<QueueBody> {
    return this.#door.queue(this.name);
  }

  close(): void {
    this.#door.close();
  }
}
