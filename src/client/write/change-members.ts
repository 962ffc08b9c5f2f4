import type { MemberChange } from '../../common/types.ts';
import type { Config, Member } from '../../consensus/state/types.ts';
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

/**
 * Whether a server can take the place of `member`. An existing voter cannot, because the cluster
 * would only shrink. On a retry, `member` is already leaving and its replacement may be a voter.
 */
export const canReplace = ({ members }: Config, member: Member, replacement: string): boolean =>
  member.isLeaving || !members.some(({ id, isVoter }) => id === replacement && isVoter);
