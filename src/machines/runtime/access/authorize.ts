import {
  type AuthContext,
  describePrincipal,
  getOwnerId,
  resolveCaller,
} from '../../auth/caller.ts';
import { checkPermission, missingTokenDenial } from '../../auth/check-permission.ts';
import type { Denial, Principal } from '../../auth/principal.ts';
import type { Permission } from '../../contract/permission.ts';
import type { ClaimRequest } from '../../jobs/operations/worker-operations.ts';
import { needsClaims } from '../../jobs/permissions.ts';
import { queryPermission, watchPermission } from '../query.ts';
import type { QueryFields, QueryName, WatchFilter, WatchName } from '../registry.ts';
import type { ReplicatedState } from '../replicated-state.ts';
import { isFutureSession } from '../retries/session-ids.ts';
import { type Transaction, transactionPermission } from '../transaction.ts';

/**
 * Returns undefined if the principal has the permission, and otherwise the denial. An undefined
 * principal is a caller without credentials in a cluster that requires them.
 */
export function authorize(
  authContext: AuthContext,
  principal: Principal | undefined,
  permission: Permission,
): Denial | undefined {
  if (principal === undefined) return permission.type === 'public' ? undefined : missingTokenDenial;
  const caller = resolveCaller(authContext, principal);
  return 'code' in caller ? caller : checkPermission(authContext.states, caller, permission);
}

/** Checks the caller's permissions for a transaction's conditions and for both of its branches. */
export const authorizeTransaction = (
  authContext: AuthContext,
  principal: Principal | undefined,
  transaction: Transaction,
): Denial | undefined =>
  authorize(authContext, principal, transactionPermission(authContext.states, transaction));

/**
 * Checks the caller's permission for a query. Pass the state that will serve the query, because in
 * another state the same job ID may belong to a different queue.
 */
export const authorizeQuery = <Name extends QueryName>(
  authContext: AuthContext,
  principal: Principal | undefined,
  name: Name,
  input: QueryFields<Name>,
): Denial | undefined =>
  authorize(
    authContext,
    principal,
    queryPermission(authContext.states, name, input, authContext.level),
  );

export const authorizeWatch = <Name extends WatchName>(
  authContext: AuthContext,
  principal: Principal | undefined,
  name: Name,
  filter: WatchFilter<Name>,
): Denial | undefined => authorize(authContext, principal, watchPermission(name, filter));

/** Checks a worker's claim request, including the jobs already claimed under its ID. */
export const authorizeClaim = (
  authContext: AuthContext,
  principal: Principal | undefined,
  request: Pick<ClaimRequest, 'id' | 'queues'>,
): Denial | undefined =>
  authorize(authContext, principal, needsClaims([request], authContext.states));

/** Checks that an already verified principal may write to a session and receive its results. */
export function authorizeSession(
  state: ReplicatedState,
  principal: Principal | undefined,
  id: number,
): Denial | undefined {
  if (principal === undefined) return missingTokenDenial;
  const { states, sessions } = state;
  const session = sessions.byId.get(id);
  const owner = session?.owner;
  if (principal.kind === 'anonymous' && owner === undefined) return undefined;
  // A session from before the cluster was secured caches results that a user's grants may not
  // cover. An evicted one is allowed, so that its client learns that it has expired.
  const mayAdoptSession =
    session === undefined || principal.kind === 'server' || principal.kind === 'gateway';
  // Session IDs are predictable, so a caller could subscribe to one before its owner opens it.
  const isAllowed =
    owner === undefined
      ? mayAdoptSession && !isFutureSession(state, id)
      : owner === getOwnerId(states, principal);
  if (isAllowed) return undefined;
  const detail = `${describePrincipal(states, principal)} lacks ownership of session ${id}`;
  return { code: 'permissionDenied', detail };
}
