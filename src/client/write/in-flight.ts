import { renewed } from '../../common/collections/copy-map.ts';

/** One attempt to send a command. */
export type Flight = {
  readonly requestId: number;
  /** Index of the command in its message. */
  readonly place: number;
  /** An earlier attempt may already have committed. */
  readonly wasOpen: boolean;
};

type Sent = { readonly sequence: number | undefined; readonly flight: Flight | undefined };

/** Tracks commands that were sent but not yet acknowledged. */
export class UnderWay<Command extends Sent> {
  #bySequence = new Map<number, Command>();
  /** Number of unacknowledged commands per request ID. */
  readonly #messages = new Map<number, number>();

  get size(): number {
    return this.#bySequence.size;
  }

  get messageCount(): number {
    return this.#messages.size;
  }

  all(): readonly Command[] {
    return [...this.#bySequence.values()];
  }

  get(sequence: number): Command | undefined {
    return this.#bySequence.get(sequence);
  }

  ofMessage(requestId: number): readonly Command[] {
    return this.all().filter(({ flight }) => flight?.requestId === requestId);
  }

  add(command: Command): void {
    const { sequence = 0, flight } = command;
    this.#bySequence.set(sequence, command);
    this.#count(flight, 1);
  }

  /** Returns false if the command was not in flight. */
  delete({ sequence = 0, flight }: Command): boolean {
    if (!this.#bySequence.delete(sequence)) return false;
    this.#count(flight, -1);
    if (this.size === 0) this.#bySequence = renewed(this.#bySequence);
    return true;
  }

  /** Scans all commands, because retries make the insertion order differ from sequence order. */
  oldestSequence(): number {
    let oldest = Number.POSITIVE_INFINITY;
    for (const sequence of this.#bySequence.keys()) oldest = Math.min(oldest, sequence);
    return oldest;
  }

  #count(flight: Flight | undefined, by: number): void {
    if (flight === undefined) return;
    const count = (this.#messages.get(flight.requestId) ?? 0) + by;
    if (count > 0) this.#messages.set(flight.requestId, count);
    else this.#messages.delete(flight.requestId);
  }
}
