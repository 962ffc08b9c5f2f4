import { findUser } from '../../../machines/auth/caller.ts';
import { needsAdmin } from '../../../machines/auth/permissions.ts';
import { type AuthState, getAuthState, type User } from '../../../machines/auth/state.ts';
import { needs } from '../../../machines/contract/permission.ts';
import { authorize } from '../../../machines/runtime/access/authorize.ts';
import type { Operation } from '../../../machines/runtime/registry.ts';
import { type AccessRule, toAccessRule } from '../../../server/access/access-control.ts';
import type { Call } from '../../core/call.ts';
import type { EtcdMember } from '../../core/member.ts';
import { etcdError } from '../../wire/errors.ts';

/* Unlike in etcd, these rules need credentials in every security mode. */

const needsIdentity = needs.identified(needs.authenticated());
export const identifiedRule = toAccessRule(needsIdentity);
export const identifiedAdminRule = toAccessRule(needsAdmin());

/** No access rule is checked while security is off, so each handler must refuse that itself. */
export function requireSecurity({ context }: EtcdMember): void {
  if (context.access.isEnabled) return;
  throw etcdError('authDisabled', 'security is off; see "gossip-raft security"');
}

/** Returns the current users and roles to an admin, or to a user for whom `isOwn` holds. */
export async function readAuthState(
  member: EtcdMember,
  { caller }: Call,
  isOwn: (user: User, state: AuthState) => boolean = () => false,
): Promise<AuthState> {
  requireSecurity(member);
  await member.linearize();
  const rule: AccessRule = {
    authorize: (authContext, principal) => {
      const user = principal && findUser(authContext.states, principal);
      const isAllowed = user !== undefined && isOwn(user, getAuthState(authContext.states));
      return authorize(authContext, principal, isAllowed ? needsIdentity : needsAdmin());
    },
  };
  const denial = caller.check(rule);
  if (denial !== undefined) throw denial;
  return getAuthState(member.states);
}

export type ChangeContext = { readonly member: EtcdMember; readonly state: AuthState };

/** Converts a request to the operation that it asks for, or to undefined if nothing must change. */
type ChangePlanner<Request> = (
  request: Request,
  context: ChangeContext,
) => Operation | undefined | Promise<Operation>;

/** Returns the handler of a call that changes users or roles. */
export const toChangeHandler =
  <Request>(plan: ChangePlanner<Request>) =>
  async (member: EtcdMember, request: Request, call: Call): Promise<object> => {
    const operation = await plan(request, { member, state: await readAuthState(member, call) });
    if (operation !== undefined) await member.write(call.caller, operation);
    return { header: member.header() };
  };
