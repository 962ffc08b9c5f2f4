/* The parts of the HTTP API's queue and job responses that the console reads. */

export const jobStates = [
  'ready',
  'claimed',
  'scheduled',
  'blocked',
  'failed',
  'done',
  'dead',
  'cancelled',
  'expired',
] as const;
export type JobState = (typeof jobStates)[number];

type Rate = { readonly last_second: number; readonly last_minute: number };

export type Queue = {
  readonly queue: string;
  readonly jobs: Readonly<Record<JobState, number>>;
  readonly oldest_ready_at: string | null;
  readonly paused: boolean;
  readonly concurrency: number | null;
  readonly rate: { readonly count: number; readonly per_ms: number } | null;
  readonly per_second: Readonly<Record<'added' | 'done', Rate>>;
  readonly waiting_workers: number;
};

export type JobSummary = {
  readonly id: string;
  readonly queue: string;
  readonly type: string;
  readonly state: JobState;
  readonly priority: number;
  readonly attempt: number;
  readonly max_attempts: number | null;
  readonly worker: string | null;
  readonly added_at: string;
  readonly changed_at: string;
  readonly due_in_ms: number | null;
  readonly payload_bytes: number;
};

export type Job = JobSummary & {
  readonly payload: unknown;
  readonly progress?: unknown;
  readonly result?: unknown;
  readonly after: readonly { readonly id: string; readonly state: JobState | null }[];
  readonly attempts: readonly {
    readonly token: number;
    readonly worker: string;
    readonly started_at: string;
    readonly ended_at: string;
    readonly end: string;
    readonly error: string | null;
  }[];
};

export type JobLog = {
  readonly lines: readonly {
    readonly at: string;
    readonly attempt: number;
    readonly text: string;
  }[];
  readonly dropped: number;
};

export type Schedule = {
  readonly id: string;
  readonly queue: string;
  readonly type: string;
  readonly every_ms?: number;
  readonly cron?: string;
  readonly timezone?: string;
  readonly next_at: string | null;
  readonly fires: readonly { readonly at: string; readonly job: string | null }[];
};

export type Worker = {
  readonly worker: string;
  readonly jobs: number;
  readonly queues: readonly string[];
};
