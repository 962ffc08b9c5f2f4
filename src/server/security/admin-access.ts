import type { ConditionReport } from '../../common/conditions/condition.ts';
import { getRights } from '../../machines/auth/caller.ts';
import { type AuthState, isTokenValid, listValues } from '../../machines/auth/state.ts';
import { urgentPeriodMs } from '../../security/expiry.ts';

/** Reports that no admin has a valid token, or that the last one expires soon. */
export function listAdminAccessConditions(state: AuthState, wallMs: number): ConditionReport[] {
  const adminTokens = listValues(state.tokens).filter(token => {
    const user = token.revokedAtMs === undefined ? state.users.get(token.user) : undefined;
    return user !== undefined && getRights(state, user).isAdmin;
  });
  if (adminTokens.some(token => isTokenValid(token, wallMs + urgentPeriodMs))) return [];
  const [last] = adminTokens.sort((a, b) => (b.expiresAtMs ?? 0) - (a.expiresAtMs ?? 0));
  if (last?.expiresAtMs === undefined) return [];
  const subject = `the last admin token, of the user ${last.user},`;
  const date = new Date(last.expiresAtMs).toISOString();
  return isTokenValid(last, wallMs)
    ? [{ code: 'adminAccessExpiring', servers: [], cause: `${subject} expires at ${date}` }]
    : [{ code: 'adminAccessExpired', servers: [], cause: `${subject} expired at ${date}` }];
}
