import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { GatewayFetch } from './gateway-fetch.ts';

export type HttpAttempt = {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | null;
  /** Time limit for connecting, sending the request and reading the whole response. */
  readonly timeoutMs: number;
  /** While the response keeps arriving, the attempt may outlast `timeoutMs`, up to this duration. */
  readonly slowResponseMaxMs?: number | undefined;
  readonly signal: AbortSignal | undefined;
  readonly send: GatewayFetch;
};

/** Limits the extra time for reading a response that arrived while the event loop was blocked. */
const lateTimerGraceMaxMs = 1000;

/**
 * Sends one request and reads its response. Rejects with `outcomeUnknown` if a write may have
 * reached the gateway, otherwise with `serverUnreachable`.
 */
export async function exchange(
  url: string,
  { path, timeoutMs, slowResponseMaxMs = 0, signal, send, ...request }: HttpAttempt,
): Promise<{ readonly status: number; readonly text: string }> {
  const controller = new AbortController();
  const cancel = (): void => controller.abort(new Error('the request was cancelled'));
  const timeOut = (): void =>
    controller.abort(new Error(`timed out after ${Math.round(timeoutMs)} ms`));
  const startedAtMs = performance.now();
  let stopTimer = startTimer(timeoutMs, timeOut);
  signal?.addEventListener('abort', cancel);
  if (signal?.aborted) cancel();
  try {
    const response = await send(`${url}${path}`, { ...request, signal: controller.signal });
    const chunks: Uint8Array[] = [];
    for await (const chunk of response.body ?? []) {
      chunks.push(chunk);
      if (performance.now() - startedAtMs + timeoutMs > slowResponseMaxMs) continue;
      stopTimer();
      stopTimer = startTimer(timeoutMs, timeOut);
    }
    return { status: response.status, text: Buffer.concat(chunks).toString() };
  } catch (error) {
    if (error instanceof ClusterError) throw error;
    const cause = ((error as Error).cause ?? error) as NodeJS.ErrnoException;
    const message = `no response from the gateway at ${url} (${cause.message || cause.code})`;
    const code = request.method === 'GET' ? 'serverUnreachable' : 'outcomeUnknown';
    throw Object.assign(new ClusterError(code, message), { cause });
  } finally {
    stopTimer();
    signal?.removeEventListener('abort', cancel);
  }
}

/**
 * Calls `onTimeout` after `delayMs`, and returns a function that cancels it. Timers run before I/O,
 * so a late one waits a little longer: it could otherwise discard a response with claimed jobs.
 */
function startTimer(delayMs: number, onTimeout: () => void): () => void {
  const dueAtMs = performance.now() + delayMs;
  let timer = setTimeout(() => {
    const lateMs = Math.max(1, performance.now() - dueAtMs);
    timer = setTimeout(onTimeout, Math.min(lateMs, lateTimerGraceMaxMs));
  }, delayMs);
  return () => clearTimeout(timer);
}
