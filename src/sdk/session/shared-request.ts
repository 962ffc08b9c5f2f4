import { StringDecoder } from 'node:string_decoder';
import { createParser } from 'eventsource-parser';
import { type GatewayRole, readGatewayRole } from '../../api/core/gateway-role.ts';
import type { CallResult, SharedCall } from '../../api/core/shared-calls.ts';
import { type AbortScope, onAbort } from '../../common/platform/abort.ts';
import { startTimer } from '../../common/platform/response-timer.ts';
import type { GatewayFetch } from '../http/gateway-fetch.ts';
import { toError } from '../http/http-error.ts';
import { toExchangeError } from '../http/http-exchange.ts';
import type { Attempt } from './attempt.ts';

/** A call in a shared request. Exactly one of its callbacks runs. */
export type Member = {
  readonly call: SharedCall;
  readonly attempt: Pick<Attempt, 'timeoutMs' | 'signal'>;
  onResult(result: CallResult, role: GatewayRole | undefined): void;
  onError(error: Error): void;
  /** The endpoint does not accept shared requests, and has not run the call. */
  onRefused(): void;
};

/** How long the end of a response may take after its last result. */
const endMaxMs = 1000;

/** One `POST /v1/calls`. Each call ends with its own result, time limit or signal. */
export class SharedRequest {
  readonly #url: string;
  readonly #members: readonly Member[];
  readonly #scope: AbortScope;
  /** The calls without an outcome, each with the function that stops its timer and listener. */
  readonly #open = new Map<Member, () => void>();
  #stopEndTimer: (() => void) | undefined;

  /** Aborting `scope` fails all open calls. */
  constructor(url: string, members: readonly Member[], scope: AbortScope) {
    this.#url = url;
    this.#members = members;
    this.#scope = scope;
  }

  /** Resolves when all calls have ended. Their signals must not have aborted yet. */
  async send(fetch: GatewayFetch): Promise<void> {
    for (const member of this.#members) this.#watch(member);
    const failure = await this.#exchange(fetch).catch((error: unknown) => error);
    for (const member of this.#open.keys())
      this.#fail(member, failure ?? new Error('the response lacks the result of this call'));
    this.#stopEndTimer?.();
  }

  async #exchange(fetch: GatewayFetch): Promise<void> {
    const calls = this.#members.map(({ call }) => call);
    const response = await fetch(`${this.#url}/v1/calls`, {
      method: 'POST',
      headers: {
        'content-type': 'application/json',
        'x-deadline-ms': String(Math.max(...calls.map(({ deadlineMs = 1 }) => deadlineMs))),
      },
      body: JSON.stringify({ calls }),
      signal: this.#scope,
    });
    const { status, headers } = response;
    if (status !== 200 || !headers['content-type']?.startsWith('text/event-stream'))
      return this.#onOtherResponse(status, await response.text());
    const role = readGatewayRole(headers);
    const parser = createParser({ onEvent: ({ data }) => this.#deliver(JSON.parse(data), role) });
    const decoder = new StringDecoder();
    for await (const chunk of response.body ?? []) parser.feed(decoder.write(chunk));
  }

  #deliver(results: readonly CallResult[], role: GatewayRole | undefined): void {
    for (const result of results) {
      const member = this.#members[result.call];
      if (member !== undefined && this.#close(member)) member.onResult(result, role);
    }
    // Reading to the end keeps the connection for the next request.
    if (this.#open.size === 0)
      this.#stopEndTimer ??= startTimer(endMaxMs, () => this.#scope.abort());
  }

  #onOtherResponse(status: number, text: string): void {
    // A proxy may have passed the request on before it garbled the response.
    if (status < 300)
      throw new Error(`the response does not come from a gateway: ${text.slice(0, 200)}`);
    // A proxy may allow only certain paths or sizes.
    const isRefusal = status < 500 && status !== 408 && status !== 429;
    for (const member of this.#open.keys()) {
      this.#close(member);
      if (isRefusal) member.onRefused();
      else member.onError(toError(status, text, { url: this.#url }));
    }
  }

  #watch(member: Member): void {
    const { timeoutMs, signal } = member.attempt;
    const giveUp = (reason: string): void => {
      this.#fail(member, new Error(reason));
      if (this.#open.size === 0) this.#scope.abort();
    };
    const stopTimer = startTimer(timeoutMs, () => giveUp(`timed out after ${timeoutMs} ms`));
    const unsubscribe = onAbort(signal, () => giveUp('the request was cancelled'));
    this.#open.set(member, () => {
      stopTimer();
      unsubscribe();
    });
  }

  #fail(member: Member, error: unknown): void {
    if (this.#close(member)) member.onError(toExchangeError(this.#url, member.call.method, error));
  }

  /** Returns false if the call has ended before. */
  #close(member: Member): boolean {
    this.#open.get(member)?.();
    return this.#open.delete(member);
  }
}
