import type { States } from '../contract/draft.ts';
import { grantAll } from './grant.ts';
import type { Denial, Principal } from './principal.ts';
import { Rights } from './rights.ts';
import { type AuthState, getAuthState, isTokenValid, listGrants, type User } from './state.ts';

/** The state, the feature level and the wall-clock time at which a request is checked. */
export type AuthContext = {
  readonly states: States;
  readonly level: number;
  readonly wallMs: number;
};

/** A principal that is currently valid, with its rights. */
export type Caller = {
  readonly principal: Principal;
  readonly rights: Rights;
  /**
   * Identifies the user, server or gateway to which the caller's leases, sessions and idempotency
   * keys belong. Undefined for an anonymous caller.
   */
  readonly owner: string | undefined;
};

const noRights = new Rights([]);
/**
 * The permissions of a server's certificate. They exclude user data, so that a gateway inside a
 * server process cannot expose data by using that certificate.
 */
const serverRights = new Rights([
  ...grantAll('cluster', 'monitor'),
  ...grantAll('services', 'read'),
]);

const unauthenticatedDenial = (detail: string): Denial => ({ code: 'unauthenticated', detail });

/** Checks a token's hash, expiry and revocation. Returns undefined if the token is valid. */
export function verifyToken(
  authContext: AuthContext,
  { id, hash }: { readonly id: string; readonly hash: string },
): Denial | undefined {
  const token = getAuthState(authContext.states).tokens.get(id);
  if (token !== undefined && !isSameHash(token.hash, hash)) {
    return unauthenticatedDenial(`the secret of token ${id} is wrong`);
  }
  return checkToken(authContext, id);
}

/** Compares in constant time. State machines cannot import `node:crypto`. */
export function isSameHash(storedHash: string, presentedHash: string): boolean {
  let difference = storedHash.length ^ presentedHash.length;
  for (let index = 0; index < storedHash.length; index += 1) {
    difference |= storedHash.charCodeAt(index) ^ presentedHash.charCodeAt(index);
  }
  return difference === 0;
}

function checkToken({ states, wallMs }: AuthContext, id: string): Denial | undefined {
  const token = getAuthState(states).tokens.get(id);
  if (token === undefined) {
    return {
      ...unauthenticatedDenial(`token ${id} is unknown to this cluster`),
      mayBeStale: true,
    };
  }
  if (isTokenValid(token, wallMs)) return undefined;
  const cause = token.revokedAtMs === undefined ? 'has expired' : 'has been revoked';
  return unauthenticatedDenial(`token ${id} ${cause}`);
}

/** Looks up a principal's current rights. Returns a denial if it is no longer valid. */
export function resolveCaller(authContext: AuthContext, principal: Principal): Caller | Denial {
  const { states } = authContext;
  if (principal.kind !== 'token' && principal.kind !== 'user') {
    const rights = principal.kind === 'server' ? serverRights : noRights;
    return { principal, rights, owner: getOwnerId(states, principal) };
  }
  const denial = principal.kind === 'token' ? checkToken(authContext, principal.id) : undefined;
  if (denial !== undefined) return denial;
  const user = findUser(states, principal);
  if (user === undefined) {
    return unauthenticatedDenial(`${describePrincipal(states, principal)} does not exist`);
  }
  return { principal, rights: getRights(getAuthState(states), user), owner: formatOwnerId(user) };
}

/**
 * Caches each user's rights. The role table and user records used as keys are immutable, so a
 * cached value cannot go stale.
 */
const rightsCache = new WeakMap<AuthState['roles'], WeakMap<User, Rights>>();

export function getRights(state: AuthState, user: User): Rights {
  const rightsByUser = rightsCache.get(state.roles) ?? new WeakMap<User, Rights>();
  const cachedRights = rightsByUser.get(user);
  if (cachedRights !== undefined) return cachedRights;
  const rights = new Rights(listGrants(state, user));
  rightsCache.set(state.roles, rightsByUser.set(user, rights));
  return rights;
}

export function findUser(states: States, principal: Principal): User | undefined {
  const { users, tokens } = getAuthState(states);
  if (principal.kind === 'token') return users.get(tokens.get(principal.id)?.user ?? '');
  return principal.kind === 'user' ? users.get(principal.name) : undefined;
}

const formatOwnerId = ({ number }: User): string => `u${number}`;

/**
 * Returns the ID recorded on a principal's leases, sessions and idempotency keys to show who owns
 * them. All tokens of a user share one ID. Undefined for an anonymous caller or an unknown user.
 */
export function getOwnerId(states: States, principal: Principal): string | undefined {
  if (principal.kind === 'server' || principal.kind === 'gateway') {
    return `${principal.kind} ${principal.name}`;
  }
  const user = findUser(states, principal);
  return user && formatOwnerId(user);
}

/** Names a principal in errors and audit records, such as `user alice (token 1f…)`. */
export function describePrincipal(states: States, principal: Principal): string {
  if (principal.kind === 'anonymous') return 'anonymous';
  if (principal.kind !== 'token') return `${principal.kind} ${principal.name}`;
  const token = getAuthState(states).tokens.get(principal.id);
  return token === undefined ? `token ${principal.id}` : `user ${token.user} (token ${token.id})`;
}
