import type { ClusterClient } from '../../client/cluster-client.ts';
import { timerMaxMs } from '../../common/types.ts';
import { keepLeasesAlive } from '../../gateway/kv/keep-alive.ts';

/** Fraction of the TTL to rely on: this clock may run 10% slow and the leader's 10% fast. */
const safeTtlFraction = 0.8;
const renewIntervalMaxMs = 3_600_000;

/**
 * Renews a lease until the returned function is called. Calls `onLost` once if the lease has ended
 * or may have expired. That call comes at the deadline, not at the next renewal, because another
 * client can acquire the lease's locks from then on.
 */
export function keepAlive(
  client: ClusterClient,
  { lease, ttlMs }: { readonly lease: number; readonly ttlMs: number },
  onLost: () => void,
): () => void {
  const intervalMs = Math.min(ttlMs / 3, renewIntervalMaxMs);
  let isStopped = false;
  let deadlineTimer: NodeJS.Timeout | undefined;
  const stop = (): void => {
    isStopped = true;
    clearInterval(renewTimer);
    clearTimeout(deadlineTimer);
  };
  const reportLoss = (): void => {
    if (isStopped) return;
    stop();
    onLost();
  };
  const resetDeadline = (startedAtMs: number): void => {
    clearTimeout(deadlineTimer);
    const remainingMs = startedAtMs + safeTtlFraction * ttlMs - performance.now();
    deadlineTimer = setTimeout(reportLoss, Math.min(remainingMs, timerMaxMs));
  };
  const renew = async (): Promise<void> => {
    const sentAtMs = performance.now();
    const response = await keepLeasesAlive(client, [lease], intervalMs).catch(() => undefined);
    if (response === undefined || isStopped) return;
    const isAlive = response.answer.leases.some(
      status => status.lease === lease && status.ttlMs > 0,
    );
    if (isAlive) resetDeadline(sentAtMs);
    else reportLoss();
  };
  resetDeadline(performance.now());
  const renewTimer = setInterval(renew, intervalMs);
  // Renew immediately, because an unknown part of the TTL has already elapsed.
  renew().catch(() => undefined);
  return stop;
}
