import { copyMap } from '../../common/collections/copy-map.ts';

/** One attempt to send a command. */
export type SendAttempt = {
  readonly requestId: number;
  /** Index of the command in its message. */
  readonly index: number;
  /** An earlier attempt may already have committed. */
  readonly mayHaveCommitted: boolean;
};

type SentCommand = {
  readonly sequence: number | undefined;
  readonly attempt: SendAttempt | undefined;
};

/** Tracks commands that were sent but not yet acknowledged. */
export class InFlightCommands<Command extends SentCommand> {
  #commandsBySequence = new Map<number, Command>();
  /** Number of unacknowledged commands per request ID. */
  readonly #countByRequestId = new Map<number, number>();

  get size(): number {
    return this.#commandsBySequence.size;
  }

  get messageCount(): number {
    return this.#countByRequestId.size;
  }

  all(): readonly Command[] {
    return [...this.#commandsBySequence.values()];
  }

  get(sequence: number): Command | undefined {
    return this.#commandsBySequence.get(sequence);
  }

  findByRequest(requestId: number): readonly Command[] {
    return this.all().filter(({ attempt }) => attempt?.requestId === requestId);
  }

  add(command: Command): void {
    const { sequence = 0, attempt } = command;
    this.#commandsBySequence.set(sequence, command);
    this.#adjustCount(attempt, 1);
  }

  /** Returns false if the command was not in flight. */
  delete({ sequence = 0, attempt }: Command): boolean {
    if (!this.#commandsBySequence.delete(sequence)) return false;
    this.#adjustCount(attempt, -1);
    if (this.size === 0) this.#commandsBySequence = copyMap(this.#commandsBySequence);
    return true;
  }

  /**
   * Returns the lowest sequence number in flight. It scans all commands, because retries are
   * inserted out of order.
   */
  oldestSequence(): number {
    let lowestSequence = Number.POSITIVE_INFINITY;
    for (const sequence of this.#commandsBySequence.keys())
      lowestSequence = Math.min(lowestSequence, sequence);
    return lowestSequence;
  }

  #adjustCount(attempt: SendAttempt | undefined, delta: number): void {
    if (attempt === undefined) return;
    const count = (this.#countByRequestId.get(attempt.requestId) ?? 0) + delta;
    if (count > 0) this.#countByRequestId.set(attempt.requestId, count);
    else this.#countByRequestId.delete(attempt.requestId);
  }
}
