import type { MemberChange } from '../../common/types.ts';
import type { ForwardedToken } from '../../transport/wire/access.ts';
import type { ServerCalls } from '../connection/server-calls.ts';

/**
 * Sends membership changes to the leader and resolves once a majority has them. The request is
 * idempotent, so it is safe to retry after a lost response. Rejects with a ClusterError.
 */
export async function changeMembers(
  calls: ServerCalls,
  changes: readonly MemberChange[],
  timeoutMs: number,
  token?: ForwardedToken,
): Promise<void> {
  await calls.callLeader(
    timeoutMs,
    (connection, attemptMs) => connection.changeMembers(changes, attemptMs, token),
    { isChange: true },
  );
}
