import {
  type ResponseBody,
  type RouteCall,
  type RouteKey,
  type RouteRequest,
  routeRequest,
  type WriteKey,
} from '../../api/calls/route-request.ts';
import { session } from '../state/session.ts';
import { ApiError, readText, send, toApiError } from './http.ts';

/** The routes that take no idempotency key, and whose repetition ends in the same state. */
const repeatableRoutes = [
  'POST /v1/leader/transfer',
  'POST /v1/dev/faults/servers/{server}/kill',
  'POST /v1/dev/faults/servers/{server}/pause',
  'POST /v1/dev/faults/servers/{server}/resume',
  'POST /v1/dev/faults/servers/{server}/restart',
  'PUT /v1/dev/faults/cuts/{from}/{to}',
  'DELETE /v1/dev/faults/cuts/{from}/{to}',
] as const satisfies readonly Exclude<RouteKey, WriteKey>[];

/** Calls a route that is safe to repeat. `signal` replaces the default timeout. */
export type Write = <Key extends WriteKey | (typeof repeatableRoutes)[number]>(
  key: Key,
  inputs: RouteCall<Key>,
  signal?: AbortSignal,
) => Promise<ResponseBody<Key>>;

type KeyedWrite = { readonly content: string; readonly idempotencyKey: string };

/** `crypto.randomUUID` exists only on HTTPS and on loopback. */
const createKey = (): string => `console-${crypto.getRandomValues(new Uint32Array(4)).join('-')}`;

/** A cluster that is unavailable now says nothing about the writes that were sent before. */
const isSettled = ({ isOutcomeUnknown, isTransient }: ApiError, isFirstWrite: boolean): boolean =>
  !isOutcomeUnknown && (isFirstWrite || !isTransient);

/**
 * The writes of each attempt that has an unknown outcome, by the content of the first. The last one
 * is unsettled. They outlast the page, because a user may look for the result before repeating it.
 */
const interrupted = new Map<string, readonly KeyedWrite[]>();
/** The writer of the latest attempt. */
let lastWriter: Writer | undefined;
session.subscribe(() => interrupted.clear());

/** Returns a function that gives each write of one attempt its idempotency key. */
function createKeyedSender() {
  const sent: KeyedWrite[] = [];
  const signedOut = session.value.signal;
  let earlier: readonly KeyedWrite[] | undefined;
  return async <Body>(content: string, sendWith: (key: string) => Promise<Body>): Promise<Body> => {
    const firstContent = sent[0]?.content ?? content;
    earlier ??= interrupted.get(firstContent) ?? [];
    const repeated = earlier[sent.length]?.content === content ? earlier[sent.length] : undefined;
    const write = repeated ?? { content, idempotencyKey: createKey() };
    sent.push(write);
    interrupted.delete(firstContent);
    try {
      return await sendWith(write.idempotencyKey);
    } catch (failure) {
      const error = toApiError(failure);
      if (signedOut.aborted || isSettled(error, repeated === undefined && sent.length === 1))
        throw error;
      interrupted.set(firstContent, repeated === undefined ? sent : earlier);
      const hint =
        'Until you reload, it is safe to repeat it unchanged: it takes effect only once.';
      throw new ApiError('unsettled', error.message, hint, { outcome: 'unknown' });
    }
  };
}

/**
 * Sends the writes of one action. Until an attempt has ended with a known outcome, the same requests
 * get the same idempotency keys, so the cluster applies them once however often the user repeats them.
 */
export class Writer {
  /** Whether the cluster answered the latest write with the result of an earlier attempt. */
  wasReplayed = false;

  /** Runs one attempt of the action. */
  async attempt<Result>(run: (write: Write) => Promise<Result>): Promise<Result> {
    const isDirectRepeat = lastWriter === this;
    lastWriter = this;
    this.wasReplayed = false;
    const sendKeyed = createKeyedSender();
    const result = await run((key, inputs, signal) => {
      const request = routeRequest(key, inputs);
      if (repeatableRoutes.some(route => route === key)) return this.#send(request, signal);
      const content = JSON.stringify([request.method, request.path, request.body]);
      return sendKeyed(content, idempotencyKey => this.#send(request, signal, idempotencyKey));
    });
    if (!this.wasReplayed || isDirectRepeat) return result;
    // The user has done something else since, and may want the change a second time.
    const detail = 'an earlier attempt had already done this, so nothing was changed now';
    throw new ApiError('replayed', detail, 'Repeat it to do it again.');
  }

  async #send<Body>(
    request: RouteRequest<Body>,
    signal: AbortSignal | undefined,
    idempotencyKey?: string,
  ): Promise<Body> {
    const response = await send(request, { idempotencyKey, signal });
    const body = JSON.parse(await readText(response));
    this.wasReplayed = response.headers.has('Idempotent-Replayed');
    return body;
  }
}
