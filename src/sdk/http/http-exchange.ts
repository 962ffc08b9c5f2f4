import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { GatewayFetch } from './gateway-fetch.ts';

export type HttpAttempt = {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | null;
  /** Time limit for connecting, sending the request and reading the whole response. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
  readonly send: GatewayFetch;
};

/**
 * Sends one request and reads its response. Rejects with `outcomeUnknown` if a write may have
 * reached the gateway, otherwise with `serverUnreachable`.
 */
export async function exchange(
  url: string,
  { path, timeoutMs, signal, send, ...request }: HttpAttempt,
): Promise<{ readonly status: number; readonly text: string }> {
  const controller = new AbortController();
  const cancel = (): void => controller.abort(new Error('the request was cancelled'));
  const timer = setTimeout(
    () => controller.abort(new Error(`timed out after ${Math.round(timeoutMs)} ms`)),
    timeoutMs,
  );
  signal?.addEventListener('abort', cancel);
  if (signal?.aborted) cancel();
  try {
    const response = await send(`${url}${path}`, { ...request, signal: controller.signal });
    return { status: response.status, text: await response.text() };
  } catch (error) {
    if (error instanceof ClusterError) throw error;
    const cause = ((error as Error).cause ?? error) as NodeJS.ErrnoException;
    const message = `no response from the gateway at ${url} (${cause.message || cause.code})`;
    const code = request.method === 'GET' ? 'serverUnreachable' : 'outcomeUnknown';
    throw Object.assign(new ClusterError(code, message), { cause });
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener('abort', cancel);
  }
}
