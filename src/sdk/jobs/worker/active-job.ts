import { guardMethods } from '../../../common/errors/surplus-arguments.ts';
import { describeAssignableField } from '../assignable-field.ts';
import type { Dependency } from '../backend/admin-backend.ts';
import type { DeliveredJob, JobBackend } from '../backend/backend.ts';
import type { Job } from '../job.ts';
import { JobHandle } from '../queue/job-handle.ts';
import { toChildrenValues } from '../queue/job-reads.ts';

/** The worker's side of one attempt. */
export type AttemptLink<Result> = {
  readonly progress: (value: unknown) => Promise<void>;
  readonly log: (line: string) => Promise<number>;
  readonly dependencies: () => Promise<readonly Dependency[]>;
  /** Set once the handler has returned or thrown. */
  outcome: { readonly result: Result } | { readonly error: Error } | undefined;
};

/** A job as it is passed to a handler. */
export class ActiveJob<Data = unknown, Result = unknown, Type extends string = string>
  extends JobHandle<Result>
  implements Job<Data>
{
  readonly id: string;
  readonly queue: string;
  /** The job type given to `Queue.add`. */
  readonly type: Type;
  readonly data: Data;
  /** `data` as JSON. Over gRPC this is the original text, so large numbers keep their precision. */
  readonly dataText: string;
  readonly group: string | null;
  readonly priority: number;
  /** The number of this attempt, starting at 1. */
  readonly attempt: number;
  readonly maxAttempts: number;
  /**
   * Fencing token, which increases with every claim in the cluster. An external system that tracks
   * the highest token can reject a worker that has lost the job without noticing.
   */
  readonly token: number;
  readonly addedAt: string;
  /** The last progress value of the previous attempt, or the last one given to `updateProgress`. */
  progress: unknown;
  readonly #link: AttemptLink<Result>;

  constructor(backend: JobBackend, body: DeliveredJob, link: AttemptLink<Result>) {
    super(backend);
    this.id = body.id;
    this.queue = body.queue;
    this.type = body.type as Type;
    this.data = body.payload as Data;
    this.dataText = body.payloadText ?? JSON.stringify(body.payload);
    this.group = body.group;
    this.priority = body.priority;
    this.attempt = body.attempt;
    this.maxAttempts = body.max_attempts;
    this.token = body.token;
    this.addedAt = body.added_at;
    this.progress = body.progress;
    this.#link = link;
  }

  /** Reports progress: any JSON value of up to 1 MiB. Awaiting it is optional. */
  updateProgress(value: unknown): Promise<void> {
    this.progress = value;
    return this.#link.progress(value);
  }

  /** Appends a line to the job's log, like `log` in the handler's second argument. */
  log(line: string): Promise<number> {
    return this.#link.log(line);
  }

  /** Like the call of any other job, but it waits out an outage. */
  override async getChildrenValues<Value = unknown>(): Promise<Record<string, Value>> {
    return toChildrenValues(await this.#link.dependencies());
  }

  /** BullMQ's name for `type`. */
  get name(): Type {
    return this.type;
  }

  /** BullMQ's name for `queue`. */
  get queueName(): string {
    return this.queue;
  }

  /** `addedAt` in Unix milliseconds. */
  get timestamp(): number {
    return Date.parse(this.addedAt);
  }

  get opts(): { readonly attempts: number } {
    return { attempts: this.maxAttempts };
  }

  get attemptsStarted(): number {
    return this.attempt;
  }

  /** The number of attempts that have ended. It includes this one once the handler has returned. */
  get attemptsMade(): number {
    return this.#link.outcome === undefined ? this.attempt - 1 : this.attempt;
  }

  /** The handler's result, once it has returned. */
  get returnvalue(): Result | null {
    const { outcome } = this.#link;
    return outcome !== undefined && 'result' in outcome ? outcome.result : null;
  }

  /** The message of the handler's error, once it has thrown. */
  get failedReason(): string | undefined {
    const { outcome } = this.#link;
    return outcome !== undefined && 'error' in outcome ? outcome.error.message : undefined;
  }
}
guardMethods<Omit<ActiveJob, keyof JobHandle>>(
  ActiveJob.prototype,
  'Job',
  { updateProgress: 1, log: 1 },
  ['updateProgress', 'log'],
);

// A handler may store its own values on a job, also under the names of these getters.
for (const [name, { get }] of Object.entries(
  Object.getOwnPropertyDescriptors(ActiveJob.prototype),
)) {
  if (get === undefined) continue;
  Object.defineProperty(ActiveJob.prototype, name, describeAssignableField(name, get));
}
