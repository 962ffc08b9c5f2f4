import type { FetchWait, WaitedFetch } from '../../api/bullmq/requests.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { onAbort } from '../../common/platform/abort.ts';
import { system, type Timer } from '../../common/platform/system.ts';
import type { Attempt } from '../session/attempt.ts';
import { isTransient } from '../session/retry.ts';
import type { Session } from '../session/session.ts';
import { type BullTransport, retryWaitMs, type WaitingFetch } from './transport.ts';

/** How long an interrupted fetch may take to learn whether it has claimed a job. */
const interruptedMaxMs = 2000;

/**
 * Sends a fetch that waits for a job. Once an attempt may have claimed one, further attempts only
 * ask for its result, for as long as the outage lasts. Resolves with undefined if the fetch has
 * failed without a claim, or if it was interrupted and the cluster does not respond.
 */
export async function sendWaitingFetch(
  session: Session<BullTransport>,
  fetch: WaitingFetch & FetchWait,
  report: (error: ClusterError) => void,
): Promise<WaitedFetch | undefined> {
  const { interrupted, waitMs } = fetch;
  const abandoned = new AbortController();
  let timer: Timer | undefined;
  const unsubscribe = onAbort(interrupted, () => {
    timer = system.setTimeout(() => abandoned.abort(), interruptedMaxMs);
  });
  let isInDoubt = false;
  const send = async (transport: BullTransport, attempt: Attempt) => {
    if (interrupted.aborted && !isInDoubt) return undefined;
    const attemptWaitMs = isInDoubt ? 0 : attempt.waitMs || Math.min(waitMs, retryWaitMs);
    try {
      return await transport.fetchWhenReady(fetch, { ...attempt, waitMs: attemptWaitMs });
    } catch (error) {
      // An interrupted attempt has two requests, and the error is that of the second.
      isInDoubt ||=
        interrupted.aborted || (error instanceof ClusterError && error.outcome === 'unknown');
      throw error;
    }
  };
  const extendDeadline = (error: ClusterError): number => {
    if (!isInDoubt) return 0;
    queueMicrotask(() => report(error));
    return session.timeoutMs;
  };
  const options = { signal: abandoned.signal, isUrgent: true, longPollMs: waitMs, extendDeadline };
  try {
    return await session.write(options, send);
  } catch (error) {
    if (interrupted.aborted) return undefined;
    if (!isTransient(error)) throw error;
    report(error);
    return undefined;
  } finally {
    unsubscribe();
    system.clearTimeout(timer);
  }
}
