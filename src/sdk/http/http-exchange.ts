import type { IncomingHttpHeaders } from 'node:http';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { startTimer } from '../../common/platform/response-timer.ts';
import { system } from '../../common/platform/system.ts';
import type { GatewayFetch } from './gateway-fetch.ts';

export type HttpAttempt = {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | null;
  /** Time limit for connecting, sending the request and reading the whole response. */
  readonly timeoutMs: number;
  /** While the response keeps arriving, the attempt may outlast its timeout, up to this duration. */
  readonly arrivalMaxMs?: number | undefined;
  readonly slowResponse?: SlowResponse<HttpResponse> | undefined;
  readonly signal: AbortSignal | undefined;
  readonly send: GatewayFetch;
};

export type HttpResponse = {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
};

/** Settings of a request whose response must not be discarded, such as a claim. */
export type SlowResponse<Response> = {
  /** While the response keeps arriving, the attempt may outlast its timeout, up to this duration. */
  readonly maxMs: number;
  /** Receives a response that completes within `maxMs` after the attempt has timed out. */
  readonly onLate: (response: Response) => void;
  /** Ends the wait for a late response. */
  readonly signal: AbortSignal | undefined;
};

/**
 * Sends one request and reads its response. Rejects with `outcomeUnknown` if a write may have
 * reached the gateway, otherwise with `serverUnreachable`.
 */
export function exchange(url: string, attempt: HttpAttempt): Promise<HttpResponse> {
  const { path, timeoutMs, arrivalMaxMs = 0, slowResponse, signal, send, ...request } = attempt;
  return new Promise((resolve, reject) => {
    const controller = new AbortController();
    const cancel = (): void => controller.abort(new Error('the request was cancelled'));
    const fail = (error: unknown): void => reject(toExchangeError(url, request.method, error));
    let deliver: (response: HttpResponse) => void = resolve;
    let extendableUntilMs = system.now() + (slowResponse?.maxMs ?? arrivalMaxMs) - timeoutMs;
    const timeOut = (): void => {
      const error = new Error(`timed out after ${Math.round(timeoutMs)} ms`);
      if (slowResponse === undefined) {
        controller.abort(error);
        return;
      }
      fail(error);
      deliver = slowResponse.onLate;
      extendableUntilMs = 0;
      stopTimer = startTimer(slowResponse.maxMs, cancel);
    };
    let stopTimer = startTimer(timeoutMs, timeOut);
    const signals = [signal, slowResponse?.signal];
    for (const source of signals) source?.addEventListener('abort', cancel);
    if (signals.some(source => source?.aborted)) cancel();
    const read = async (): Promise<HttpResponse> => {
      const response = await send(`${url}${path}`, { ...request, signal: controller.signal });
      const chunks: Uint8Array[] = [];
      for await (const chunk of response.body ?? []) {
        chunks.push(chunk);
        if (system.now() > extendableUntilMs) continue;
        stopTimer();
        stopTimer = startTimer(timeoutMs, timeOut);
      }
      const { status, headers } = response;
      return { status, headers, text: Buffer.concat(chunks).toString() };
    };
    read()
      .finally(() => {
        stopTimer();
        for (const source of signals) source?.removeEventListener('abort', cancel);
      })
      .then(response => deliver(response))
      .catch(fail);
  });
}

export function toExchangeError(url: string, method: string, error: unknown): ClusterError {
  if (error instanceof ClusterError) return error;
  const cause = ((error as Error).cause ?? error) as NodeJS.ErrnoException;
  const message = `no response from the gateway at ${url} (${cause.message || cause.code})`;
  const code = method === 'GET' ? 'serverUnreachable' : 'outcomeUnknown';
  return Object.assign(new ClusterError(code, message), { cause });
}
