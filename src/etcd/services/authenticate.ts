import { getAuthState } from '../../machines/auth/state.ts';
import { needs } from '../../machines/contract/permission.ts';
import { parseToken } from '../../security/token.ts';
import { toAccessRule } from '../../server/access/access-control.ts';
import type { Call } from '../core/call.ts';
import { EtcdCaller } from '../core/caller.ts';
import type { EtcdMember } from '../core/member.ts';
import { EtcdError, etcdError } from '../wire/errors.ts';

const identifiedRule = toAccessRule(needs.identified(needs.authenticated()));

/** Accepts one of the user's tokens as the password, and returns it as the session token. */
export async function authenticate(
  member: EtcdMember,
  { name, password }: { readonly name: string; readonly password: string },
  { caller }: Call,
): Promise<object> {
  const { access } = member.context;
  if (!access.isEnabled) throw etcdError('authDisabled');
  const id = parseToken(password)?.id;
  if (id === undefined) throw caller.rejectLogin('the password must be a token of the user');
  const claimant = new EtcdCaller(access, caller.connection, password);
  try {
    await claimant.admit(identifiedRule);
  } catch (error) {
    const isRejected = error instanceof EtcdError && error.status === 'unauthenticated';
    throw isRejected ? etcdError('authFailed', error.detail) : error;
  }
  if (getAuthState(member.states).tokens.get(id)?.user !== name) {
    throw claimant.rejectLogin('the token belongs to another user');
  }
  return { header: member.header(), token: password };
}
