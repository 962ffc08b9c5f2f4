import { type DurationHistogram, HistogramRecorder } from '../../common/collections/histogram.ts';
import { jobDurationBoundsMs } from '../../common/types.ts';
import { secondsPerMinute } from '../../common/units.ts';
import type { Entry } from '../../consensus/state/types.ts';
import { getState } from '../../machines/contract/draft.ts';
import type { JobEvent } from '../../machines/jobs/events/events.ts';
import type { JobState } from '../../machines/jobs/job.ts';
import { type JobsState, jobsSlot } from '../../machines/jobs/state.ts';
import type { AppliedItem, ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import type { Clock } from '../core/environment.ts';

/** A counted event: a job was added, entered a state or was removed. */
export type JobTransition = 'added' | JobState | 'removed';

export type QueueActivity = {
  readonly queue: string;
  readonly marks: Readonly<Partial<Record<JobTransition, number>>>;
  /** Jobs per second, over the last second and averaged over the last minute. */
  readonly rates: Readonly<
    Record<RateTransition, { readonly lastSecond: number; readonly lastMinute: number }>
  >;
  /** Time from adding a job to its first claim. */
  readonly toStart: DurationHistogram;
  /** Duration of the successful attempt. */
  readonly toDone: DurationHistogram;
};

const rateTransitions = ['added', 'claimed', 'done'] as const;
type RateTransition = (typeof rateTransitions)[number];
/** Events older than this are assumed to come from log replay and are not counted. */
const replayThresholdMs = 10_000;
const trackedQueuesMax = 1000;

const isReplayed = (atMs: number, wallNowMs: number): boolean =>
  wallNowMs - atMs > replayThresholdMs;

/** Ring buffer of per-second counts for the last minute. */
class RateCounter {
  readonly #counts = new Array<number>(secondsPerMinute + 1).fill(0);
  #currentSecond = 0;

  add(nowSeconds: number): void {
    this.#advanceTo(nowSeconds);
    const index = nowSeconds % this.#counts.length;
    this.#counts[index] = (this.#counts[index] ?? 0) + 1;
  }

  /** Returns the rates over completed seconds, excluding the current one. */
  rates(nowSeconds: number): { readonly lastSecond: number; readonly lastMinute: number } {
    this.#advanceTo(nowSeconds);
    const [currentSecondCount, previousSecondCount] = [0, 1].map(
      secondsAgo => this.#counts[(nowSeconds - secondsAgo) % this.#counts.length],
    );
    const sum = this.#counts.reduce((total, count) => total + count, 0) - (currentSecondCount ?? 0);
    return { lastSecond: previousSecondCount ?? 0, lastMinute: sum / secondsPerMinute };
  }

  #advanceTo(nowSeconds: number): void {
    const firstStaleSecond = Math.max(this.#currentSecond + 1, nowSeconds - secondsPerMinute);
    for (let second = firstStaleSecond; second <= nowSeconds; second += 1) {
      this.#counts[second % this.#counts.length] = 0;
    }
    this.#currentSecond = Math.max(this.#currentSecond, nowSeconds);
  }
}

class QueueMetricsRecorder {
  readonly marks: Partial<Record<JobTransition, number>> = {};
  readonly seconds = {
    added: new RateCounter(),
    claimed: new RateCounter(),
    done: new RateCounter(),
  };
  readonly toStart = new HistogramRecorder(jobDurationBoundsMs);
  readonly toDone = new HistogramRecorder(jobDurationBoundsMs);

  record(transition: JobTransition, nowSeconds: number): void {
    this.marks[transition] = (this.marks[transition] ?? 0) + 1;
    if (transition === 'added' || transition === 'claimed' || transition === 'done')
      this.seconds[transition].add(nowSeconds);
  }
}

/** Collects job metrics as entries are applied. They are for monitoring only. */
export class JobMeter {
  readonly #state: ReplicatedState;
  readonly #clock: Clock;
  readonly #recordersByQueue = new Map<string, QueueMetricsRecorder>();
  /** The last key of `#recordersByQueue`. */
  #newestQueue: string | undefined;
  #staleTokenCount = 0;
  /** Index of the next job event to count. */
  #eventCursor = 0;
  #newestJobNumber = 0;

  constructor(state: ReplicatedState, clock: Clock) {
    this.#state = state;
    this.#clock = clock;
  }

  /**
   * Number of reports, such as completions or heartbeats, from workers that no longer held the job.
   */
  get staleTokens(): number {
    return this.#staleTokenCount;
  }

  applied({ wallMs }: Pick<Entry, 'wallMs'>, items: readonly AppliedItem[]): void {
    if (isReplayed(wallMs, this.#clock.wallNow())) return;
    for (const { result } of items) {
      for (const answer of result.type === 'done' ? result.answers : []) {
        if (answer.op !== 'jobs.settle') continue;
        this.#staleTokenCount += answer.outcomes.filter(({ type }) => type === 'stale').length;
      }
    }
  }

  /** Counts the job events applied since the last call. */
  collect(): void {
    const { events } = this.#jobsState;
    const start = Math.max(this.#eventCursor, events.first);
    this.#eventCursor = events.end;
    if (start >= events.end) return;
    const [wallNowMs, nowSeconds] = [this.#clock.wallNow(), this.#currentSecond];
    for (let index = start; index < events.end; index += 1) {
      const event = events.get(index);
      if (event !== undefined && event.progress === undefined)
        this.#record(event, wallNowMs, nowSeconds);
    }
  }

  activity(): readonly QueueActivity[] {
    const nowSeconds = this.#currentSecond;
    return [...this.#recordersByQueue].map(([queue, { marks, seconds, toStart, toDone }]) => ({
      queue,
      marks: { ...marks },
      rates: {
        added: seconds.added.rates(nowSeconds),
        claimed: seconds.claimed.rates(nowSeconds),
        done: seconds.done.rates(nowSeconds),
      },
      toStart: toStart.snapshot(),
      toDone: toDone.snapshot(),
    }));
  }

  /** Counts a queue's jobs in the last completed second and minute. */
  recentCounts(queue: string): QueueActivity['rates'] {
    const counters = this.#recordersByQueue.get(queue)?.seconds;
    const countRecent = (transition: RateTransition) => {
      const rates = counters?.[transition].rates(this.#currentSecond);
      const { lastSecond = 0, lastMinute = 0 } = rates ?? {};
      return { lastSecond, lastMinute: Math.round(lastMinute * secondsPerMinute) };
    };
    return {
      added: countRecent('added'),
      claimed: countRecent('claimed'),
      done: countRecent('done'),
    };
  }

  get #jobsState(): JobsState {
    return getState(this.#state.states, jobsSlot);
  }

  get #currentSecond(): number {
    return Math.floor(this.#clock.monotonicNow() / 1000);
  }

  #record(event: JobEvent, wallNowMs: number, nowSeconds: number): void {
    const { queue, number, state, attempt, atMs } = event;
    const job = this.#jobsState.table.get(number);
    const isNewJob = number > this.#newestJobNumber && job?.addedAtMs === atMs;
    this.#newestJobNumber = Math.max(this.#newestJobNumber, number);
    if (isReplayed(atMs, wallNowMs)) return;
    const recorder = this.#getRecorder(queue);
    if (isNewJob) recorder.record('added', nowSeconds);
    recorder.record(state, nowSeconds);
    if (job === undefined) return;
    if (state === 'claimed' && attempt === 1)
      recorder.toStart.add(Math.max(0, atMs - job.addedAtMs));
    const lastAttempt = job.run.attempts.at(-1);
    if (state === 'done' && lastAttempt !== undefined)
      recorder.toDone.add(lastAttempt.endedAtMs - lastAttempt.startedAtMs);
  }

  #getRecorder(queue: string): QueueMetricsRecorder {
    const recorder = this.#recordersByQueue.get(queue) ?? new QueueMetricsRecorder();
    if (queue === this.#newestQueue) return recorder;
    this.#newestQueue = queue;
    // Reinsert the queue to keep the map in least-recently-used order.
    this.#recordersByQueue.delete(queue);
    this.#recordersByQueue.set(queue, recorder);
    const [oldestQueue = queue] = this.#recordersByQueue.keys();
    if (this.#recordersByQueue.size > trackedQueuesMax) this.#recordersByQueue.delete(oldestQueue);
    return recorder;
  }
}
