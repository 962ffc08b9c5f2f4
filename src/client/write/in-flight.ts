import { renewed } from '../../common/collections/copy-map.ts';

/** The message in which a command was sent last. */
export type Flight = {
  readonly requestId: number;
  /** Of the command, in the message. */
  readonly place: number;
  /** It may have had its effect before. */
  readonly wasOpen: boolean;
};

type Sent = { readonly sequence: number | undefined; readonly flight: Flight | undefined };

/** Commands that were sent and are not acknowledged, with their messages. */
export class UnderWay<Command extends Sent> {
  #bySequence = new Map<number, Command>();
  /** How many commands of each are still here. */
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

  /** False when it is not here. */
  delete({ sequence = 0, flight }: Command): boolean {
    if (!this.#bySequence.delete(sequence)) return false;
    this.#count(flight, -1);
    if (this.size === 0) this.#bySequence = renewed(this.#bySequence);
    return true;
  }

  /** What was refused, and sent again, stands behind what was sent after it. */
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
