import { noLeaderComment } from '../../api/core/problem.ts';
import { system } from '../../common/platform/system.ts';
import type { GatewayContext } from './context.ts';

/**
 * Keep-alive interval of event streams. It is well below the idle timeout of common proxies (60 s
 * in nginx).
 */
export const pingIntervalMs = 10_000;
/** Longer than an ordinary election, so that two checks in a row do not fall into one. */
const noLeaderIntervalMs = 2000;

/**
 * Writes the comments of a connection that carries event streams. It also tells the client while this
 * gateway may be cut off from the cluster, so that it tries another. Returns a function that stops it.
 */
export function keepStreamAlive(
  { gatewayClient }: GatewayContext,
  write: (text: string) => void,
  formatPing = (): string => ':\n\n',
): () => void {
  let [tickCount, missCount] = [0, 0];
  const timer = system.setInterval(() => {
    tickCount += 1;
    missCount = gatewayClient.leader === undefined ? missCount + 1 : 0;
    if (tickCount % (pingIntervalMs / noLeaderIntervalMs) === 0) write(formatPing());
    if (missCount > 1) write(`:${noLeaderComment}\n\n`);
  }, noLeaderIntervalMs);
  return () => system.clearTimeout(timer);
}
