import type { Readiness } from '../../../transport/local/local-server.ts';
import type { ServerContext } from '../../core/server-context.ts';

/** Tells clients whether to prefer this server for reads that need no leader. */
export function getReadiness({ host }: ServerContext): Readiness {
  const { role, isReplaying, divergence, leader } = host.view();
  if (role === 'fresh' || isReplaying || divergence !== undefined) return 'unready';
  return leader === undefined ? 'leaderless' : 'ready';
}
