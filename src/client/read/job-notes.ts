import type { Step } from '../../machines/jobs/steps/step.ts';
import type { JobNotes__Output as WireNotes } from '../../transport/generated/gossipraft/JobNotes.ts';

export type StepSummary = Pick<
  Step,
  'kind' | 'name' | 'state' | 'attempt' | 'changedAtMs' | 'waitsUntilMs'
> & {
  readonly error?: string | undefined;
  readonly startedAtMs?: number;
  readonly resultPreview?: string | undefined;
};

/** Diagnostic data that a reply carries beside a job. */
export type NotedJob = {
  readonly notes?: {
    /** The trace context of the call that added the job. */
    readonly trace: string | undefined;
    /** JSON with a stack and causes, by the token of the failed attempt. */
    readonly errors: readonly { readonly token: number; readonly details: Uint8Array }[];
    /** In a listing, how the last attempt of a `failed` or `dead` job ended. */
    readonly lastFailure: { readonly end: string; readonly error: string | null } | undefined;
    /** Set if the job is dead and holds its ordered group. */
    readonly holdsGroup?: true;
    /** Set for a single job that BullMQ has added or changed. */
    readonly bullmq?: {
      readonly id: string;
      readonly priority: number;
      readonly parent: string | null;
      readonly children: number;
      readonly scheduler: string | null;
    };
    /** Set if the job has steps or messages. A listing has only `waiting`, and a claim no list. */
    readonly steps?: {
      readonly count: number;
      readonly unreadMessages: number;
      readonly recent: readonly StepSummary[];
      readonly waiting: readonly StepSummary[];
      readonly keptFailures?: readonly string[];
    };
  };
};

type Numbered = { readonly number: number };

/** Adds `notes` to the jobs of a freshly decoded query result that have any. */
export function attachJobNotes<Result>(
  result: Result,
  wireNotes: readonly WireNotes[] = [],
): Result {
  if (wireNotes.length === 0) return result;
  const { found, jobs = found ? [found] : [] } = result as { found?: Numbered; jobs?: Numbered[] };
  const jobsByNumber = new Map(jobs.map(job => [job.number, job]));
  for (const {
    job,
    trace,
    errors,
    lastFailure: failure,
    bullmq: bull,
    steps,
    holdsGroup,
  } of wireNotes) {
    const lastFailure = failure ? { end: failure.end, error: failure.error ?? null } : undefined;
    const bullmq = bull && {
      id: bull.id,
      priority: bull.priority,
      parent: bull.parent ?? null,
      children: bull.children,
      scheduler: bull.scheduler ?? null,
    };
    const optionalNotes = {
      ...(bullmq && { bullmq }),
      ...(steps && { steps }),
      ...(holdsGroup && { holdsGroup }),
    };
    const noted = { notes: { trace, errors, lastFailure, ...optionalNotes } } as NotedJob;
    Object.assign(jobsByNumber.get(job) ?? {}, noted);
  }
  return result;
}
