import {
  type ResponseBody,
  type RouteCall,
  type RouteKey,
  routeRequest,
} from '../../api/calls/route-request.ts';
import { ApiError, readText, send, toApiError } from './http.ts';

/** Calls a route that accepts an idempotency key. */
export type Write = <Key extends RouteKey>(
  key: Key,
  inputs: RouteCall<Key>,
) => Promise<ResponseBody<Key>>;

/** `crypto.randomUUID` exists only on HTTPS and on loopback. */
const createKey = (): string => `console-${crypto.getRandomValues(new Uint32Array(4)).join('-')}`;

/**
 * Sends the writes of one action. While the outcome of a write is unknown, the same request gets the
 * same idempotency key, so the cluster applies it once however often the user repeats it.
 */
export class Writer {
  /** Whether the cluster answered the latest write with the result of an earlier attempt. */
  wasReplayed = false;
  #unsettled: { readonly content: string; readonly idempotencyKey: string } | undefined;

  readonly write: Write = async (key, inputs) => {
    const request = routeRequest(key, inputs);
    const content = JSON.stringify([request.method, request.path, request.body]);
    const earlier = this.#unsettled?.content === content ? this.#unsettled : undefined;
    const { idempotencyKey = createKey() } = earlier ?? {};
    try {
      const response = await send(request, { idempotencyKey });
      const body = JSON.parse(await readText(response));
      this.wasReplayed = response.headers.has('Idempotent-Replayed');
      this.#unsettled = undefined;
      return body;
    } catch (failure) {
      const error = toApiError(failure);
      // A cluster that is unavailable now says nothing about an earlier attempt.
      if (!error.isOutcomeUnknown && !(error.isTransient && earlier !== undefined)) {
        this.#unsettled = undefined;
        throw error;
      }
      this.#unsettled = { content, idempotencyKey };
      const hint = 'It is safe to repeat it unchanged: it takes effect only once.';
      throw new ApiError('unsettled', error.message, hint, { outcome: 'unknown' });
    }
  };
}
