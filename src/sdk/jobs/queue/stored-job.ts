import type { JobBody } from '../../../api/jobs/job-body.ts';
import { isTerminal, type JobState } from '../../../machines/jobs/job.ts';
import type { JobBackend } from '../backend/backend.ts';
import { JobHandle } from './job-handle.ts';
import { describeFailure } from './job-reads.ts';

/** A job as it was when it was read, with BullMQ's field names. Times are Unix milliseconds. */
export class StoredJob<
  Data = unknown,
  Result = unknown,
  Type extends string = string,
> extends JobHandle<Result> {
  readonly id: string;
  readonly name: Type;
  readonly queueName: string;
  readonly data: Data;
  /** The state in our terms. `getState` returns BullMQ's. */
  readonly state: JobState;
  readonly opts: { readonly attempts: number };
  /** The last reported progress, or 0. */
  readonly progress: unknown;
  readonly returnvalue: Result | null;
  /** Why the last attempt failed, or why the job ended without success. */
  readonly failedReason: string | undefined;
  readonly attemptsStarted: number;
  readonly attemptsMade: number;
  readonly timestamp: number;
  readonly processedOn: number | undefined;
  readonly finishedOn: number | undefined;

  constructor(backend: JobBackend, body: JobBody) {
    super(backend);
    const { state, attempt } = body;
    const last = body.attempts.at(-1);
    const isRunning = state === 'claimed';
    const hasFailed = state !== 'done' && (isTerminal(body) || last !== undefined);
    const startedAt = isRunning ? body.changed_at : last?.started_at;
    this.id = body.id;
    this.name = body.type as Type;
    this.queueName = body.queue;
    this.data = body.payload as Data;
    this.state = state;
    this.opts = { attempts: body.max_attempts ?? attempt };
    this.progress = body.progress ?? 0;
    this.returnvalue = (body.result ?? null) as Result | null;
    this.failedReason = hasFailed ? describeFailure({ ...last, state }) : undefined;
    this.attemptsStarted = attempt;
    this.attemptsMade = isRunning ? attempt - 1 : attempt;
    this.timestamp = Date.parse(body.added_at);
    this.processedOn = startedAt === undefined ? undefined : Date.parse(startedAt);
    this.finishedOn = isTerminal(body) ? Date.parse(body.changed_at) : undefined;
  }
}
