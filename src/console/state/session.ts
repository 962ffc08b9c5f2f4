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

export function signOut(reason: string | undefined): void {
  token.set(undefined);
  identity.set(undefined);
  signInReason.set(reason);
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
