import type { ResponseBody } from '../../api/calls/route-request.ts';
import { isGranted, listPrefixes, type Permission } from '../model/grants.ts';
import { deleteSignIn, endsSignIn, loadSignIn, type SignIn, saveSignIn } from './saved-sign-in.ts';
import { Store, useStore } from './store.ts';

export type Identity = ResponseBody<'GET /v1/auth/whoami'>;

/** The token stays in this tab, and is gone when the tab closes. */
export const currentSignIn = new Store(loadSignIn());
/** Undefined without a token, and until a server has confirmed it. */
export const identity = new Store<Identity | undefined>(undefined);
/** Set while the console asks for a token: the reason, or '' if there is none. */
export const signInReason = new Store<string | undefined>(undefined);

/**
 * Ends when the user changes. Its requests are then aborted, and every store outside a component
 * that holds a user's data must subscribe to it and clear itself.
 */
export const session = new Store(new AbortController());

export function signIn(token: string): void {
  switchUser(saveSignIn(token));
  signInReason.set(undefined);
}

export function signOut(reason: string | undefined): void {
  // The address stays for the next attempt if the token was never accepted.
  if (reason === undefined) location.replace('#');
  if (currentSignIn.value !== undefined) deleteSignIn(currentSignIn.value);
  switchUser(undefined);
  signInReason.set(reason);
}

// A duplicated tab shares its sign-in with the original.
addEventListener('storage', event => {
  if (currentSignIn.value !== undefined && endsSignIn(event, currentSignIn.value))
    signOut(undefined);
});

function switchUser(next: SignIn | undefined): void {
  session.value.abort();
  session.set(new AbortController());
  identity.set(undefined);
  currentSignIn.set(next);
}

export type Access = {
  can(permission: Permission, name?: string): boolean;
  prefixes(permission: Permission): readonly string[];
};

/** Whether there is a token whose grants no server has reported yet. */
export function useIsUnconfirmed(): boolean {
  const [hasToken, user] = [useStore(currentSignIn) !== undefined, useStore(identity)];
  return hasToken && user === undefined;
}

/**
 * Returns the caller's permissions. With an unconfirmed token, the console only tries to show the
 * cluster's status. Without a token, it offers everything.
 */
export function useAccess(): Access {
  const assumedGrant = useIsUnconfirmed() ? 'cluster:monitor' : 'cluster:admin';
  const grants = useStore(identity)?.grants ?? [assumedGrant];
  return {
    can: (permission, name) => isGranted(grants, permission, name),
    prefixes: permission => listPrefixes(grants, permission),
  };
}
