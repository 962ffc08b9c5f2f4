import type { Calendar } from '../../common/platform/calendar.ts';
import { type Scheduler, timeMaxMs } from '../../machines/bullmq/records.ts';
import { type BullmqState, bullmqSlot } from '../../machines/bullmq/state.ts';
import type { HostContext } from '../core/host-context.ts';
import { encodeTick } from './commands.ts';

/** Delay before proposing again for a scheduler whose queue is full. */
const retryDelayMs = 1000;

/**
 * A BullMQ worker adds a scheduler's next job when it starts the previous one. If another kind of
 * worker took that job, or an operator cancelled it, the leader adds the next one here.
 */
export class BullmqScheduler {
  readonly #context: HostContext;
  readonly #calendar: Calendar;
  /** The schedulers proposed since the last retry. A new job replaces a scheduler's record. */
  #proposed = new WeakSet<Scheduler>();
  #lastScanned: BullmqState['unattended'] | undefined;
  #cancelRetry: (() => void) | undefined;
  #unsubscribe = (): void => undefined;

  constructor(context: HostContext, calendar: Calendar) {
    this.#context = context;
    this.#calendar = calendar;
  }

  start(): void {
    this.#unsubscribe = this.#context.requests.onAdvance(() => this.#scan());
  }

  stop(): void {
    this.#unsubscribe();
    this.#cancelRetry?.();
  }

  #scan(): void {
    const { host, applyLoop, requests, timers } = this.#context;
    const { unattended, schedulers } = applyLoop.state.states[bullmqSlot.name] as BullmqState;
    if (unattended.size === 0 || unattended === this.#lastScanned) return;
    if (host.view().role !== 'leader') return;
    this.#lastScanned = unattended;
    this.#cancelRetry ??= timers.after(retryDelayMs, () => {
      this.#cancelRetry = undefined;
      this.#lastScanned = undefined;
      this.#proposed = new WeakSet();
      this.#scan();
    });
    if (host.view().listFullDisks(0, host.now()).length > 0) return;
    for (const [key, ref] of unattended.entries()) {
      const scheduler = schedulers.get(key);
      if (scheduler === undefined || this.#proposed.has(scheduler)) continue;
      this.#proposed.add(scheduler);
      const times = { lastAtMs: scheduler.nextAtMs, nextAtMs: this.#findNextMs(scheduler) };
      requests.propose([encodeTick({ op: 'bullmq.resume', ...ref, ...times })], () => undefined);
    }
  }

  #findNextMs({ timing, nextAtMs }: Scheduler): number | undefined {
    const { pattern, timezone = timing.clientTimezone ?? 'UTC' } = timing;
    if (pattern === undefined) return undefined;
    const afterMs = Math.max(nextAtMs, this.#context.host.wallNow());
    // In BullMQ's patterns, `?` is a wildcard.
    const atMs = this.#calendar.next(pattern.replaceAll('?', '*'), timezone, afterMs);
    return atMs !== undefined && atMs <= timeMaxMs ? atMs : undefined;
  }
}
