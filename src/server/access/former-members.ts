import type { View } from '../../consensus/index.ts';
import type { AuthContext } from '../../machines/auth/caller.ts';
import type { Denial } from '../../machines/auth/principal.ts';
import { getAuthState } from '../../machines/auth/state.ts';
import { sharedIdentity } from '../../security/identity.ts';

/**
 * Denies the certificate of the server `name` unless that server is a member or invited. Revocation
 * alone is not enough, because it misses the certificates that no leader has seen.
 */
export function denyUnlessMember(
  { newestConfig, identity }: Pick<View, 'newestConfig' | 'identity'>,
  { states }: AuthContext,
  name: string,
): Denial | undefined {
  // A server that has not joined a cluster knows no members, and has nothing to protect.
  if (newestConfig === undefined || name === identity.id || name === sharedIdentity.name)
    return undefined;
  if (newestConfig.members.some(({ id }) => id === name)) return undefined;
  if (getAuthState(states).invitations.has(name)) return undefined;
  const detail = `the server ${name} is not a member, so its certificate gives no rights; use a member's certificate or a token`;
  return { code: 'unauthenticated', detail, mayBeStale: true };
}
