import { InvalidArgumentError } from '../../../common/errors/invalid-argument.ts';
import type { StepRef } from '../../../machines/jobs/steps/step.ts';
import type { PromiseObserver } from './observed-promise.ts';
import type { TurnQueue } from './turn-queue.ts';

/** A call of `step`, `sleep` or `receive`. */
type Call = {
  /** The calls with the same message name, if this is a `receive`. */
  readonly series: Series | undefined;
  hasEnded: boolean;
  /** The turn in which repeating the call confirms it. */
  repeatTurn?: number;
};
type Series = {
  count: number;
  /** The calls whose outcomes the handler is not known to have got. */
  readonly unconfirmed: Set<Call>;
  /** The turn of the newest call. */
  startTurn: number;
};

/**
 * Refuses a `receive` unless the handler is known to have got the outcomes of the earlier ones with its
 * name. A `receive` that has lost a race goes on waiting, and would swallow a message.
 *
 * A *turn* is the number of outcomes that the handler has got, so every run decides alike. A promise
 * cannot tell `Promise.race` from `Promise.all` or from a function that is awaited later, so only the
 * order of the handler's calls can confirm one:
 *
 * - The code that awaited it goes straight on to another call.
 * - Of the calls that the handler awaited together, it alone had ended when the handler went on.
 * - It had ended when the handler went on, and the handler repeats it in that turn.
 * - The handler awaits it after it has ended.
 */
export class ReceiveTracker {
  readonly #turns: TurnQueue;
  readonly #seriesByName = new Map<string, Series>();
  /** The last turn in which the handler started or awaited a call, and the open calls that it awaited. */
  #activeTurn = 0;
  readonly #awaited = new Set<Call>();
  /** The call whose outcome resumes the code that is running. */
  #resuming: Call | undefined;

  constructor(turns: TurnQueue) {
    this.#turns = turns;
  }

  get isUsed(): boolean {
    return this.#seriesByName.size > 0;
  }

  count(name: string): number {
    return this.#seriesByName.get(name)?.count ?? 0;
  }

  /** Call it before a call starts. Throws if that is a `receive` which must be refused. */
  check({ kind, name }: StepRef): void {
    this.#recordActivity();
    const series = kind === 'receive' ? this.#seriesByName.get(name) : undefined;
    const turn = this.#activeTurn;
    if (series === undefined || series.startTurn === turn) return;
    for (const call of series.unconfirmed) {
      if (call.repeatTurn !== turn) throw createRefusal(name);
      confirm(call);
    }
  }

  /** Follows a call that has started. */
  track({ kind, name }: StepRef, outcome: Promise<unknown>): PromiseObserver {
    const call = { series: kind === 'receive' ? this.#extend(name) : undefined, hasEnded: false };
    call.series?.unconfirmed.add(call);
    const end = (): void => {
      call.hasEnded = true;
    };
    outcome.then(end, end);
    return {
      onAwaited: () => {
        this.#recordActivity();
        if (call.hasEnded) confirm(call);
        else this.#awaited.add(call);
      },
      onResuming: isResuming => {
        this.#resuming = isResuming ? call : undefined;
      },
    };
  }

  #extend(name: string): Series {
    const series = this.#seriesByName.get(name) ?? {
      count: 0,
      unconfirmed: new Set(),
      startTurn: 0,
    };
    series.count += 1;
    series.startTurn = this.#activeTurn;
    this.#seriesByName.set(name, series);
    return series;
  }

  #recordActivity(): void {
    if (this.#resuming !== undefined) confirm(this.#resuming);
    if (this.#activeTurn === this.#turns.outcomeCount) return;
    this.#activeTurn = this.#turns.outcomeCount;
    const endedCalls = [...this.#awaited].filter(({ hasEnded }) => hasEnded);
    this.#awaited.clear();
    for (const call of endedCalls) {
      if (endedCalls.length === 1) confirm(call);
      else call.repeatTurn = this.#activeTurn;
    }
  }
}

const confirm = (call: Call): void => void call.series?.unconfirmed.delete(call);

const createRefusal = (name: string): Error =>
  new InvalidArgumentError(
    `receive: the handler went on to other steps beside an earlier call for ${JSON.stringify(name)}, which may have lost a race and would swallow a message; keep the promise of that call, and await it again before you repeat the call`,
  );
