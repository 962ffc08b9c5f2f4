import { cacheLast } from '../../common/collections/cache-last.ts';
import type { ConditionReport } from '../../common/conditions/condition.ts';
import { builtInRoles } from '../../machines/auth/grant.ts';
import { Rights } from '../../machines/auth/rights.ts';
import { type AuthState, isTokenValid, listValues } from '../../machines/auth/state.ts';
import { urgentPeriodMs } from '../../security/expiry.ts';

/** Every status request needs this list, and the tables can have thousands of rows. */
const listAdminTokens = cacheLast(
  (tokens: AuthState['tokens'], users: AuthState['users'], roles: AuthState['roles']) => {
    const customRoles = listValues(roles).map(({ name, grants }) => [name, grants] as const);
    const adminRoles = [...new Map([...customRoles, ...builtInRoles])]
      .filter(([, grants]) => new Rights(grants).isAdmin)
      .map(([name]) => name);
    const admins = listValues(users).filter(user =>
      user.roles.some(role => adminRoles.includes(role)),
    );
    const names = new Set(admins.map(({ name }) => name));
    return listValues(tokens).filter(
      ({ revokedAtMs, user }) => revokedAtMs === undefined && names.has(user),
    );
  },
);

/** Reports that no admin has a valid token, or that the last one expires soon. */
export function listAdminAccessConditions(state: AuthState, wallMs: number): ConditionReport[] {
  const adminTokens = listAdminTokens(state.tokens, state.users, state.roles);
  if (adminTokens.some(token => isTokenValid(token, wallMs + urgentPeriodMs))) return [];
  const [last] = adminTokens.toSorted((a, b) => (b.expiresAtMs ?? 0) - (a.expiresAtMs ?? 0));
  if (last?.expiresAtMs === undefined) return [];
  const subject = `the last admin token, of the user ${last.user},`;
  const date = new Date(last.expiresAtMs).toISOString();
  return isTokenValid(last, wallMs)
    ? [{ code: 'adminAccessExpiring', servers: [], cause: `${subject} expires at ${date}` }]
    : [{ code: 'adminAccessExpired', servers: [], cause: `${subject} expired at ${date}` }];
}
