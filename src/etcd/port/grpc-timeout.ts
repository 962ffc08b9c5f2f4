import type { IncomingHttpHeaders } from 'node:http2';
import { timerMaxMs } from '../../common/types.ts';
import type { ResponseStream } from '../core/call.ts';
import { EtcdError } from '../wire/errors.ts';

const unitsMs: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
};

/**
 * Cancels a call at its `grpc-timeout`. A client that is frozen or cut off cannot do so, and would
 * keep its place in the queue of a lock.
 */
export function cancelAtTimeout(responses: ResponseStream, headers: IncomingHttpHeaders): void {
  const [, count, unit = ''] = /^(\d{1,8})(\w)$/.exec(String(headers['grpc-timeout'])) ?? [];
  const timeoutMs = Math.ceil(Number(count) * Number(unitsMs[unit]));
  if (Number.isNaN(timeoutMs) || timeoutMs >= timerMaxMs) return;
  const cancel = () =>
    responses.cancel(new EtcdError('deadlineExceeded', 'context deadline exceeded'));
  // A timer can fire up to a millisecond early.
  const timer = setTimeout(cancel, timeoutMs + 1).unref();
  void responses.closed.then(() => clearTimeout(timer));
}
