import { getState } from '../machines/contract/draft.ts';
import { jobsSlot } from '../machines/jobs/state.ts';
import { type KeysState, keysSlot } from '../machines/kv/state.ts';
import { encodeCommand } from '../machines/runtime/command.ts';
import { quotaShareBytes } from '../machines/runtime/quota/memory-usage.ts';
import type { Operation } from '../machines/runtime/registry.ts';
import { nextDueMs } from '../machines/runtime/replicated-state.ts';
import type { HostContext } from './core/host-context.ts';
import { logTimeNow } from './core/log-time.ts';

/** Limits from a server's configuration file. The leader replicates its own through the log. */
export type LeaderSettings = {
  /** Maximum total size of the stored idempotency keys. */
  readonly idempotencyMaxBytes: number;
  /** Retention limits of the key history. An `ageMs` of 0 means no age limit. */
  readonly history: KeysState['limits'];
  /** Maximum total size of all jobs. */
  readonly jobsMaxBytes: number;
};

/** Delay before retrying a proposal rejected during a leadership transfer or overload. */
const retryDelayMs = 100;
/** Node.js timers overflow after about 24 days, so longer waits are split into days. */
const timerDelayMaxMs = 24 * 60 * 60 * 1000;
/** A due time that is always in the past, so the tick is proposed at once. */
const distantPastMs = Number.NEGATIVE_INFINITY;

/**
 * Advances the replicated clock (log time) when no client is writing. The leader sets one timer for
 * the next expiry and then proposes `tick` entries until nothing is due. Followers set no timer.
 * Data expires only when a tick is applied, so the ticks of a deposed leader have no effect.
 */
export class ExpiryTicker {
  readonly #context: HostContext;
  readonly #localSettings: LeaderSettings;
  #timer:
    | { readonly dueMs: number; readonly term: number; readonly cancel: () => void }
    | undefined;
  #isProposalInFlight = false;
  #unsubscribe = (): void => undefined;

  constructor(context: HostContext, settings: LeaderSettings) {
    this.#context = context;
    this.#localSettings = settings;
  }

  /** The configured size limits, each capped at its share of the cluster's memory quota. */
  get #settings(): LeaderSettings {
    const { state } = this.#context.applyLoop;
    const { history, idempotencyMaxBytes, jobsMaxBytes } = this.#localSettings;
    const bytesMax = Math.min(history.bytesMax, quotaShareBytes(state, 'history'));
    return {
      history: { ...history, bytesMax },
      idempotencyMaxBytes: Math.min(idempotencyMaxBytes, quotaShareBytes(state, 'idempotency')),
      jobsMaxBytes,
    };
  }

  start(): void {
    // Reschedule whenever entries are applied. That covers winning an election too, because a new
    // leader first applies an entry of its own term.
    this.#unsubscribe = this.#context.requests.onAdvance(() => this.#scheduleTick());
  }

  stop(): void {
    this.#unsubscribe();
    this.#cancelTimer();
  }

  /** Proposes a tick if one is due, and otherwise sets the timer for the next one. */
  #scheduleTick(): void {
    if (this.#isProposalInFlight) return;
    const { term, role } = this.#context.host.view();
    const dueAtMs = role === 'leader' ? this.#nextTickAtMs() : undefined;
    if (this.#timer?.dueMs === dueAtMs && this.#timer?.term === term) return;
    this.#cancelTimer();
    if (dueAtMs === undefined) return;
    const delayMs = dueAtMs - logTimeNow(this.#context);
    if (delayMs <= 0) this.#proposeTick();
    else this.#setTimer(Math.min(delayMs, timerDelayMaxMs), { dueMs: dueAtMs, term });
  }

  /** Returns the log time at which the next tick is due, or undefined if none is needed. */
  #nextTickAtMs(): number | undefined {
    const { idempotency, clock } = this.#context.applyLoop.state;
    if (idempotency.maxBytes !== this.#settings.idempotencyMaxBytes) return distantPastMs;
    if (this.#pendingLimitUpdates().length > 0) return distantPastMs;
    const dueAtMs = nextDueMs(this.#context.applyLoop.state);
    const hasExpiringData = dueAtMs !== undefined || idempotency.table.size > 0;
    // Log time does not advance until the first command of a term.
    const isClockPaused = clock.term !== this.#context.host.view().term;
    return isClockPaused && hasExpiringData ? distantPastMs : dueAtMs;
  }

  /** Returns the operations that bring the replicated limits in line with the configured ones. */
  #pendingLimitUpdates(): readonly Operation[] {
    const { states } = this.#context.applyLoop.state;
    const { history, jobsMaxBytes } = this.#settings;
    const { limits } = getState(states, keysSlot);
    const { bytesMax } = getState(states, jobsSlot);
    const historyMatches =
      limits.setsMax === history.setsMax &&
      limits.bytesMax === history.bytesMax &&
      limits.ageMs === history.ageMs;
    const operations: Operation[] = historyMatches ? [] : [{ op: 'keys.limit', ...history }];
    if (bytesMax !== jobsMaxBytes) {
      operations.push({ op: 'jobs.limit', bytesMax: jobsMaxBytes });
    }
    return operations;
  }

  #proposeTick(): void {
    const { requests } = this.#context;
    const { idempotencyMaxBytes } = this.#settings;
    const tick = {
      type: 'tick',
      idempotencyMaxBytes,
      operations: this.#pendingLimitUpdates(),
    } as const;
    this.#isProposalInFlight = true;
    requests.propose([encodeCommand(tick)], result => {
      if (result.type === 'appended') {
        requests.appliedAt(result.position, () => {
          this.#isProposalInFlight = false;
        });
      } else
        this.#setTimer(retryDelayMs, {
          dueMs: distantPastMs,
          term: this.#context.host.view().term,
        });
    });
  }

  #setTimer(
    delayMs: number,
    tickDeadline: { readonly dueMs: number; readonly term: number },
  ): void {
    const cancel = this.#context.timers.after(delayMs, () => {
      this.#timer = undefined;
      this.#isProposalInFlight = false;
      this.#scheduleTick();
    });
    this.#timer = { ...tickDeadline, cancel };
  }

  #cancelTimer(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}
