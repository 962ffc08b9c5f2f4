import type { ResponseBody } from '../../api/calls/route-request.ts';
import { isGranted, listPrefixes, type Permission } from '../model/grants.ts';
import { createPersistentStore } from './environment.ts';
import { Store, useStore } from './store.ts';

export type Identity = ResponseBody<'GET /v1/auth/whoami'>;

/** The token stays in this tab, and is gone when the tab closes. */
export const token = createPersistentStore('sessionStorage', 'token');
/** Undefined without a token, and until a server has confirmed it. */
export const identity = new Store<Identity | undefined>(undefined);
/** Set while the console asks for a token: the reason, or '' if there is none. */
export const signInReason = new Store<string | undefined>(undefined);

/**
 * Ends when the user changes. Its requests are then aborted, and every store outside a component
 * that holds a user's data must subscribe to it and clear itself.
 */
export const session = new Store(new AbortController());

export function signIn(newToken: string): void {
  switchUser(newToken);
  signInReason.set(undefined);
}

export function signOut(reason: string | undefined): void {
  // The address names keys and jobs. It stays for the next attempt if the token was never accepted.
  if (reason === undefined || identity.value !== undefined) location.replace('#');
  switchUser(undefined);
  signInReason.set(reason);
}

function switchUser(newToken: string | undefined): void {
  session.value.abort();
  session.set(new AbortController());
  token.set(newToken);
  identity.set(undefined);
}

export type Access = {
  can(permission: Permission, name?: string): boolean;
  prefixes(permission: Permission): readonly string[];
};

/** Returns the caller's permissions. While they are unknown, the console offers everything. */
export function useAccess(): Access {
  const grants = useStore(identity)?.grants ?? ['cluster:admin'];
  return {
    can: (permission, name) => isGranted(grants, permission, name),
    prefixes: permission => listPrefixes(grants, permission),
  };
}
