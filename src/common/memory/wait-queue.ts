/**
 * Waiters, grouped by connection. Connections take turns, so one with many calls delays another by
 * one call. The turn rotates between the oldest connection, the newest, and those that have had a
 * turn. After a burst of stalled connections, arrival order alone would keep every later client
 * waiting until its deadline.
 */
export class WaitQueue<Waiter> {
  readonly #waitersByConnection = new Map<object, Set<Waiter>>();
  /** The connections that have not had a turn, oldest first. */
  readonly #arrivals: object[] = [];
  readonly #served: object[] = [];
  #turn = 0;

  get isEmpty(): boolean {
    return this.#waitersByConnection.size === 0;
  }

  *[Symbol.iterator](): Generator<Waiter> {
    for (const waiters of this.#waitersByConnection.values()) yield* waiters;
  }

  add(connection: object, waiter: Waiter): void {
    const waiters = this.#waitersByConnection.get(connection);
    if (waiters !== undefined) waiters.add(waiter);
    else {
      this.#waitersByConnection.set(connection, new Set([waiter]));
      this.#arrivals.push(connection);
    }
  }

  delete(connection: object, waiter: Waiter): void {
    const waiters = this.#waitersByConnection.get(connection);
    if (waiters?.delete(waiter) !== true || waiters.size > 0) return;
    this.#waitersByConnection.delete(connection);
    const connections = this.#served.includes(connection) ? this.#served : this.#arrivals;
    connections.splice(connections.indexOf(connection), 1);
  }

  /** Removes and returns the waiter whose turn it is. */
  take(): Waiter | undefined {
    const connection = this.#takeConnection();
    const waiters = connection && this.#waitersByConnection.get(connection);
    if (connection === undefined || waiters === undefined) return undefined;
    const [waiter] = waiters;
    waiters.delete(waiter as Waiter);
    if (waiters.size > 0) this.#served.push(connection);
    else this.#waitersByConnection.delete(connection);
    return waiter;
  }

  #takeConnection(): object | undefined {
    this.#turn = (this.#turn + 1) % 3;
    if (this.#turn === 1) return this.#arrivals.shift() ?? this.#served.shift();
    if (this.#turn === 2) return this.#arrivals.pop() ?? this.#served.shift();
    return this.#served.shift() ?? this.#arrivals.shift();
  }
}
