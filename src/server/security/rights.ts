import { formatGrant } from '../../machines/auth/grant.ts';
import { type AuthState, isTokenValid, listValues } from '../../machines/auth/state.ts';
import type { Operation } from '../../machines/runtime/registry.ts';

/**
 * Returns everything that gives access, with the operation that revokes it. The operations succeed
 * in this order. The names are stored in `revoked-access.jsonl`, so they must not change.
 */
export function listRights(
  { roles, users, tokens }: AuthState,
  wallMs: number,
): Map<string, Operation> {
  const rights = new Map<string, Operation>();
  for (const { name, grants } of listValues(roles)) {
    for (const grant of grants) {
      const operation = { op: 'auth.changeRole', name, add: [], remove: [grant] } as const;
      rights.set(`role ${name} grant ${formatGrant(grant)}`, operation);
    }
  }
  for (const token of listValues(tokens)) {
    const { id } = token;
    if (isTokenValid(token, wallMs)) rights.set(`token ${id}`, { op: 'auth.revokeToken', id });
  }
  for (const { name, number, roles: ownRoles } of listValues(users)) {
    // The number tells a user from a later one with the same name.
    const user = `user ${name} ${number}`;
    for (const role of ownRoles)
      rights.set(`${user} role ${role}`, { op: 'auth.changeUser', name, add: [], remove: [role] });
    rights.set(user, { op: 'auth.removeUser', name });
  }
  return rights;
}

/** Returns the revoked tokens that the state remembers, which even a new member therefore knows. */
export const listRevokedTokens = ({ tokens }: AuthState): string[] =>
  listValues(tokens).flatMap(({ id, revokedAtMs }) =>
    revokedAtMs === undefined ? [] : `token ${id}`,
  );
