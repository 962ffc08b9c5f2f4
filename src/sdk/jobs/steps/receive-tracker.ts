import { InvalidArgumentError } from '../../../common/errors/invalid-argument.ts';
import { isAwaitedByHandler } from './handler-chain.ts';
import type { OnAwaited } from './observed-promise.ts';
import type { TurnQueue } from './turn-queue.ts';

type Call = { awaitedTurn: number; isPending: boolean };
/** The calls with one message name. */
type Calls = {
  count: number;
  pendingCount: number;
  /** The turn of the newest call. */
  turn: number;
  /** Those that have got a message which the handler may not have seen. */
  readonly overlooked: Set<Call>;
};

/**
 * Refuses a `receive` whose message an earlier call would take, or has taken, after it lost a race.
 *
 * A *turn* is the number of outcomes that the handler has got, so every run decides alike. A call
 * counts as a loser if the handler used other steps or waits in a later turn than it last awaited the
 * call, and neither waited for the call nor used a step or wait when the message arrived.
 */
export class ReceiveTracker {
  readonly #turns: TurnQueue;
  readonly #callsByName = new Map<string, Calls>();
  /** The last turn in which the handler started or awaited a step or wait. */
  #activeTurn = 0;
  #lastOverlooked: { readonly turn: number; forget(): void } | undefined;

  constructor(turns: TurnQueue) {
    this.#turns = turns;
  }

  get isUsed(): boolean {
    return this.#callsByName.size > 0;
  }

  count(name: string): number {
    return this.#callsByName.get(name)?.count ?? 0;
  }

  /** Called when the handler starts or awaits any step or wait. */
  recordActivity(): void {
    this.#activeTurn = this.#turns.outcomeCount;
    if (this.#lastOverlooked?.turn === this.#activeTurn) this.#lastOverlooked.forget();
  }

  /** Starts a call with `receive`, unless an earlier one has lost a race. */
  start(
    name: string,
    receive: () => Promise<unknown>,
  ): { readonly outcome: Promise<unknown>; readonly onAwaited: OnAwaited } {
    const turn = this.#turns.outcomeCount;
    const calls = this.#callsByName.get(name) ?? {
      count: 0,
      pendingCount: 0,
      turn,
      overlooked: new Set<Call>(),
    };
    checkEarlierCalls(name, calls, turn);
    this.#callsByName.set(name, Object.assign(calls, { count: calls.count + 1, turn }));
    calls.pendingCount += 1;
    // A call that has never been awaited has lost no race.
    const call = { awaitedTurn: Number.POSITIVE_INFINITY, isPending: true };
    const forget = (): void => void calls.overlooked.delete(call);
    const outcome = receive()
      .then(message => {
        if (message !== undefined && this.#activeTurn > call.awaitedTurn) {
          calls.overlooked.add(call);
          this.#lastOverlooked = { turn: this.#turns.outcomeCount, forget };
        }
        return message;
      })
      .finally(() => {
        calls.pendingCount -= 1;
        call.isPending = false;
      });
    const onValue = (): void => {
      if (calls.overlooked.has(call) && isAwaitedByHandler()) forget();
    };
    const onAwaited: OnAwaited = () => {
      call.awaitedTurn = this.#turns.outcomeCount;
      forget();
      return call.isPending ? onValue : undefined;
    };
    return { outcome, onAwaited };
  }
}

function checkEarlierCalls(name: string, calls: Calls, turn: number): void {
  const quoted = JSON.stringify(name);
  const advice = 'keep its promise and await it again';
  if (calls.overlooked.size > 0) {
    throw new InvalidArgumentError(
      `receive: an earlier call took a message ${quoted} after the handler had gone on to other steps, as after a lost race; ${advice}`,
    );
  }
  if (calls.pendingCount > 0 && calls.turn !== turn) {
    throw new InvalidArgumentError(
      `receive: an earlier call still waits for ${quoted} and would take the message; ${advice}`,
    );
  }
}
