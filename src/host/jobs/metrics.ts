import { jobDurationBoundsMs } from '../../common/types.ts';
import type { Entry } from '../../consensus/state/types.ts';
import type { JobState } from '../../machines/jobs/job.ts';
import { type JobEvent, type JobsState, jobsSlot } from '../../machines/jobs/state.ts';
import type { AppliedItem, ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import type { Clock } from '../core/environment.ts';

/** A counted event: a job was added, entered a state or was removed. */
export type JobMark = 'added' | JobState | 'removed';

/** Bucket counts for `jobDurationBoundsMs`. The extra last bucket counts longer durations. */
export type Durations = { readonly counts: number[]; readonly sumMs: number };
export type QueueActivity = {
  readonly queue: string;
  readonly marks: Readonly<Partial<Record<JobMark, number>>>;
  /** Jobs per second, over the last second and averaged over the last minute. */
  readonly rates: Readonly<
    Record<MeteredMark, { readonly lastSecond: number; readonly lastMinute: number }>
  >;
  /** Time from adding a job to its first claim. */
  readonly toStart: Durations;
  /** Duration of the successful attempt. */
  readonly toDone: Durations;
};

const meteredMarks = ['added', 'claimed', 'done'] as const;
type MeteredMark = (typeof meteredMarks)[number];
const minuteSeconds = 60;
/** Events older than this are assumed to come from log replay and are not counted. */
const freshMs = 10_000;
const queuesMax = 1000;

/** Ring buffer of per-second counts for the last minute. */
class SecondCounts {
  readonly #counts = new Array<number>(minuteSeconds + 1).fill(0);
  #second = 0;

  add(second: number): void {
    this.#passTo(second);
    const place = second % this.#counts.length;
    this.#counts[place] = (this.#counts[place] ?? 0) + 1;
  }

  /** Returns the rates over completed seconds, excluding the current one. */
  rates(second: number): { readonly lastSecond: number; readonly lastMinute: number } {
    this.#passTo(second);
    const [present, last] = [0, 1].map(ago => this.#counts[(second - ago) % this.#counts.length]);
    const sum = this.#counts.reduce((all, count) => all + count, 0) - (present ?? 0);
    return { lastSecond: last ?? 0, lastMinute: sum / minuteSeconds };
  }

  #passTo(second: number): void {
    const from = Math.max(this.#second + 1, second - minuteSeconds);
    for (let passed = from; passed <= second; passed += 1) {
      this.#counts[passed % this.#counts.length] = 0;
    }
    this.#second = Math.max(this.#second, second);
  }
}

class DurationCounts {
  readonly #counts = new Array<number>(jobDurationBoundsMs.length + 1).fill(0);
  #sumMs = 0;

  add(ms: number): void {
    const place = jobDurationBoundsMs.findIndex(bound => ms <= bound);
    const counted = place < 0 ? jobDurationBoundsMs.length : place;
    this.#counts[counted] = (this.#counts[counted] ?? 0) + 1;
    this.#sumMs += ms;
  }

  told(): Durations {
    return { counts: [...this.#counts], sumMs: this.#sumMs };
  }
}

class QueueMeter {
  readonly marks: Partial<Record<JobMark, number>> = {};
  readonly seconds = {
    added: new SecondCounts(),
    claimed: new SecondCounts(),
    done: new SecondCounts(),
  };
  readonly toStart = new DurationCounts();
  readonly toDone = new DurationCounts();

  note(mark: JobMark, second: number): void {
    this.marks[mark] = (this.marks[mark] ?? 0) + 1;
    if (mark === 'added' || mark === 'claimed' || mark === 'done') this.seconds[mark].add(second);
  }
}

/** Collects job metrics as entries are applied. They are for monitoring only. */
export class JobMeter {
  readonly #state: ReplicatedState;
  readonly #clock: Clock;
  readonly #queues = new Map<string, QueueMeter>();
  #staleTokens = 0;
  /** Index of the next job event to count. */
  #place = 0;
  #newestJob = 0;

  constructor(state: ReplicatedState, clock: Clock) {
    this.#state = state;
    this.#clock = clock;
  }

  /** Number of settle requests from workers that no longer held the job. */
  get staleTokens(): number {
    return this.#staleTokens;
  }

  applied({ wallMs }: Pick<Entry, 'wallMs'>, items: readonly AppliedItem[]): void {
    if (this.#isPast(wallMs)) return;
    for (const { result } of items) {
      for (const answer of result.type === 'done' ? result.answers : []) {
        if (answer.op !== 'jobs.settle') continue;
        this.#staleTokens += answer.outcomes.filter(({ type }) => type === 'stale').length;
      }
    }
  }

  /** Counts the job events applied since the last call. */
  look(): void {
    const { events } = this.#jobs;
    for (let place = Math.max(this.#place, events.first); place < events.end; place += 1) {
      const event = events.get(place);
      if (event !== undefined) this.#note(event);
    }
    this.#place = events.end;
  }

  activity(): readonly QueueActivity[] {
    const second = this.#second;
    return [...this.#queues].map(([queue, { marks, seconds, toStart, toDone }]) => ({
      queue,
      marks: { ...marks },
      rates: {
        added: seconds.added.rates(second),
        claimed: seconds.claimed.rates(second),
        done: seconds.done.rates(second),
      },
      toStart: toStart.told(),
      toDone: toDone.told(),
    }));
  }

  get #jobs(): JobsState {
    return this.#state.states[jobsSlot.name] as JobsState;
  }

  get #second(): number {
    return Math.floor(this.#clock.monotonicNow() / 1000);
  }

  #isPast(atMs: number): boolean {
    return this.#clock.wallNow() - atMs > freshMs;
  }

  #note({ queue, number, state, attempt, atMs }: JobEvent): void {
    const job = this.#jobs.table.get(number);
    const isNew = number > this.#newestJob && job?.addedAtMs === atMs;
    this.#newestJob = Math.max(this.#newestJob, number);
    if (this.#isPast(atMs)) return;
    const meter = this.#meterOf(queue);
    const second = this.#second;
    if (isNew) meter.note('added', second);
    meter.note(state, second);
    if (job === undefined) return;
    if (state === 'claimed' && attempt === 1) meter.toStart.add(Math.max(0, atMs - job.addedAtMs));
    const last = job.run.attempts.at(-1);
    if (state === 'done' && last !== undefined) meter.toDone.add(last.endedAtMs - last.startedAtMs);
  }

  #meterOf(queue: string): QueueMeter {
    const meter = this.#queues.get(queue) ?? new QueueMeter();
    // Reinsert the queue to keep the map in least-recently-used order.
    this.#queues.delete(queue);
    this.#queues.set(queue, meter);
    const [oldest = queue] = this.#queues.keys();
    if (this.#queues.size > queuesMax) this.#queues.delete(oldest);
    return meter;
  }
}
