import { sharedCallsMax, sharedRequestMaxBytes } from '../../api/core/shared-calls.ts';
import { system } from '../../common/platform/system.ts';

/** A character takes up to three bytes in the request, and each call adds its field names. */
const groupMaxLength = sharedRequestMaxBytes / 4;

/** Groups the calls that start in one turn of the event loop. No call waits for a response. */
export class CallCollector<Call> {
  readonly #send: (calls: readonly Call[]) => Promise<unknown>;
  #calls: Call[] = [];
  #length = 0;
  #groupsInFlight = 0;

  /** `send` settles the calls itself, and must not reject. */
  constructor(send: (calls: readonly Call[]) => Promise<unknown>) {
    this.#send = send;
  }

  /** `length` is the number of characters in the call's path, key and body. */
  add(call: Call, length: number): void {
    if (this.#calls.length === sharedCallsMax || this.#length + length > groupMaxLength)
      this.#flush();
    this.#length += length;
    if (this.#calls.push(call) === 1) afterConcurrentCalls(this.#groupsInFlight === 0, this.#flush);
  }

  readonly #flush = (): void => {
    const calls = this.#calls;
    if (calls.length === 0) return;
    this.#calls = [];
    this.#length = 0;
    this.#groupsInFlight += 1;
    void this.#send(calls).then(() => {
      this.#groupsInFlight -= 1;
    });
  };
}

/** An idle client does not wait for the end of the turn, so that a lone call is not delayed. */
export function afterConcurrentCalls(isIdle: boolean, flush: () => void): void {
  if (isIdle) void Promise.resolve().then(() => system.nextTick(flush));
  else system.setImmediate(flush);
}
