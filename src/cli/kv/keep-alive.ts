import type { ClusterClient } from '../../client/cluster-client.ts';
import { timerMaxMs } from '../../common/types.ts';
import { keepLeasesAlive } from '../../gateway/kv/keep-alive.ts';

/** The clock here may be slow, and that of the leader fast, by 10 % each. */
const trustedShare = 0.8;
const intervalMaxMs = 3_600_000;

/**
 * Keeps a lease alive until the returned function is called; or until it is over, or might be, for
 * all that the cluster has said: that is told once. It is told in time, not at the next renewal:
 * somebody else may go on with what hung on the lease from then on.
 */
export function keepAlive(
  client: ClusterClient,
  { lease, ttlMs }: { readonly lease: number; readonly ttlMs: number },
  lost: () => void,
): () => void {
  const intervalMs = Math.min(ttlMs / 3, intervalMaxMs);
  let isOver = false;
  let deadline: NodeJS.Timeout | undefined;
  const stop = (): void => {
    isOver = true;
    clearInterval(timer);
    clearTimeout(deadline);
  };
  const lose = (): void => {
    if (isOver) return;
    stop();
    lost();
  };
  const trustSince = (startedAt: number): void => {
    clearTimeout(deadline);
    const leftMs = startedAt + trustedShare * ttlMs - performance.now();
    deadline = setTimeout(lose, Math.min(leftMs, timerMaxMs));
  };
  const renew = async (): Promise<void> => {
    const askedAt = performance.now();
    const answered = await keepLeasesAlive(client, [lease], intervalMs).catch(() => undefined);
    if (answered === undefined || isOver) return;
    const isAlive = answered.answer.leases.some(one => one.lease === lease && one.ttlMs > 0);
    if (isAlive) trustSince(askedAt);
    else lose();
  };
  trustSince(performance.now());
  const timer = setInterval(renew, intervalMs);
  // How much of its time has gone already is not known here.
  renew().catch(() => undefined);
  return stop;
}
