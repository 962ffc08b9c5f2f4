import { isAccessError } from '../../common/errors/cluster-error.ts';
import { waitAtMost } from '../../common/platform/time-limit.ts';
import type { NodeId } from '../../common/types.ts';
import { isQuorum } from '../../consensus/state/quorum.ts';
import type { Config } from '../../consensus/state/types.ts';
import type { ServerDescription } from '../connection/server-description.ts';

/**
 * Waits for the servers' descriptions. A majority of the voters knows every accepted membership, so
 * the others then get only `graceMs`. A hung server would otherwise use up the caller's deadline.
 */
export async function pollMajority(
  requests: readonly Promise<Pick<ServerDescription, 'server' | 'config'>>[],
  getNewestConfig: () => Config | undefined,
  graceMs: number,
): Promise<void> {
  const responders = new Set<NodeId>();
  const { promise: majority, resolve: onMajority } = Promise.withResolvers<void>();
  const all = Promise.all(
    requests.map(async request => {
      try {
        const { server, config } = await request;
        if (config !== undefined) responders.add(server as NodeId);
        if (isQuorum(getNewestConfig(), responders)) onMajority();
      } catch (error) {
        if (isAccessError(error)) throw error;
      }
    }),
  );
  await Promise.race([all, majority]);
  await waitAtMost(graceMs, all);
}
