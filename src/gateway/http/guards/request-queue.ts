export type QueuedRequest = {
  /** From this time on, the request is late: too little of its deadline is left to serve it. */
  readonly lateAtMs: number;
};

/** A shorter queue drains within milliseconds, so a late request in it is due to a pause, not load. */
export const backlogMin = 128;
/** Under overload, this many late requests are shed for each request that is served. */
export const shedPerServed = 2;
/** This many urgent requests can wait beside the queue. Further ones join it. */
export const urgentMax = 64;

/**
 * Requests that wait for the gateway's CPU. They are served in arrival order until the gateway
 * falls so far behind that the oldest is late. The queue then sheds late requests and serves the
 * newest in between (adaptive LIFO).
 *
 * In arrival order alone, overload makes every request wait until its deadline. Clients that retry
 * then keep the queue full, and the gateway does nothing but reject them.
 */
export class RequestQueue<Request extends QueuedRequest> {
  #requests: Request[] = [];
  /** The index of the oldest request. `shift` would copy a long array on every call. */
  #head = 0;
  #shedCount = 0;
  readonly #urgentRequests: Request[] = [];
  #wasLastUrgent = false;

  get size(): number {
    return this.#requests.length - this.#head + this.#urgentRequests.length;
  }

  get hasBacklog(): boolean {
    return this.#requests.length - this.#head >= backlogMin;
  }

  /** An urgent request is never shed. It takes turns with the queue, so neither can starve. */
  add(request: Request, isUrgent = false): void {
    if (isUrgent && this.#urgentRequests.length < urgentMax) this.#urgentRequests.push(request);
    else this.#requests.push(request);
  }

  /** Removes the next request, and says whether to reject it instead of serving it. */
  take(nowMs: number): { readonly request: Request; readonly isShed: boolean } | undefined {
    const oldest = this.#requests[this.#head];
    const isUrgentTurn = !this.#wasLastUrgent || oldest === undefined;
    const urgentRequest = isUrgentTurn ? this.#urgentRequests.shift() : undefined;
    this.#wasLastUrgent = urgentRequest !== undefined;
    if (urgentRequest !== undefined) return { request: urgentRequest, isShed: false };
    if (oldest === undefined) return undefined;
    const isShed = nowMs >= oldest.lateAtMs && this.hasBacklog;
    if (isShed && this.#shedCount >= shedPerServed) {
      this.#shedCount = 0;
      return { request: this.#requests.pop() as Request, isShed: false };
    }
    this.#shedCount = isShed ? this.#shedCount + 1 : 0;
    this.#head += 1;
    if (2 * this.#head >= this.#requests.length) {
      this.#requests = this.#requests.slice(this.#head);
      this.#head = 0;
    }
    return { request: oldest, isShed };
  }
}
