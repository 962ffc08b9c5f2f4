import { type ByteString, decodeUtf8, endOfKey } from '../../common/codec/byte-string.ts';
import type { States } from '../contract/draft.ts';
import type { Action, Permission } from '../contract/permission.ts';
import { attachedCount, listLeaseKeys } from '../kv/lease-index.ts';
import { isLockKey, isReserved, lockName, toKeyRange, waiterLockName } from '../kv/reserved.ts';
import { type KeysState, keysSlot } from '../kv/state.ts';
import { leaseKey } from '../leases/lease-table.ts';
import { type Caller, describePrincipal } from './caller.ts';
import { takesPrefix } from './grant.ts';
import type { Denial } from './principal.ts';
import type { Rights } from './rights.ts';
import { authState } from './state.ts';

type PermissionOf<Type> = Extract<Permission, { readonly type: Type }>;

/**
 * Maximum number of a lease's attached keys that a permission check inspects. For a lease with more
 * keys, the caller needs grants on all keys and locks.
 */
const leaseScanMaxKeys = 100;
const shownNameMaxLength = 60;

export const missingTokenDenial: Denial = {
  code: 'unauthenticated',
  detail: 'this request requires a token',
};

/** Returns undefined if the caller has the permission, or else a denial that names what it lacks. */
export function checkPermission(
  states: States,
  caller: Caller,
  permission: Permission,
): Denial | undefined {
  const { principal } = caller;
  if (principal.kind === 'anonymous')
    return requiresIdentity(permission) ? missingTokenDenial : undefined;
  const missing = findMissing(states, caller, permission);
  if (missing === undefined) return undefined;
  const detail = `${describePrincipal(states, principal)} lacks ${missing}`;
  return { code: 'permissionDenied', detail };
}

const requiresIdentity = (permission: Permission): boolean =>
  permission.type === 'identified' ||
  ('permissions' in permission && permission.permissions.some(requiresIdentity));

function findMissing(states: States, caller: Caller, permission: Permission): string | undefined {
  const { principal, rights } = caller;
  switch (permission.type) {
    case 'public':
    case 'authenticated':
      return undefined;
    case 'server':
      return principal.kind === 'server' ? undefined : 'a server certificate';
    case 'grant':
      return findMissingGrant(rights, permission);
    case 'range':
      return findMissingRange(rights, permission);
    case 'lease':
      return findMissingOwnership(states, caller, permission);
    case 'ownToken': {
      const isOwn = principal.kind === 'token' && principal.id === permission.id;
      return isOwn || rights.isAdmin ? undefined : 'cluster:admin';
    }
    case 'identified':
      return findMissing(states, caller, permission.permission);
    case 'all':
      return findFirstMissing(states, caller, permission.permissions);
    case 'any': {
      const missing = permission.permissions.map(option => findMissing(states, caller, option));
      return missing.includes(undefined) ? undefined : missing.join(' or ');
    }
  }
}

function findFirstMissing(states: States, caller: Caller, permissions: readonly Permission[]) {
  for (const permission of permissions) {
    const missing = findMissing(states, caller, permission);
    if (missing !== undefined) return missing;
  }
  return undefined;
}

const quote = (name: string): string => JSON.stringify(name.slice(0, shownNameMaxLength));

function findMissingGrant(rights: Rights, permission: PermissionOf<'grant'>) {
  const { resource, action, name, isNameHidden } = permission;
  if (rights.allows(resource, action, name)) return undefined;
  if (isNameHidden) return `${resource}:${action} for the given ID`;
  if (name === undefined || !takesPrefix(resource)) return `${resource}:${action}`;
  return `${resource}:${action} on ${name === '' ? `all ${resource}` : quote(name)}`;
}

function findMissingRange(rights: Rights, permission: PermissionOf<'range'>) {
  const { action, start, end } = permission;
  const range = toKeyRange(permission);
  // Reading an empty range reveals only the revision, which every watcher needs.
  if (action === 'read' && range.start === range.end) return undefined;
  if (rights.covers(action, range)) return undefined;
  const isSingleKey = end === endOfKey(start);
  if (action === 'read' && isLockKey(start)) {
    return `locks:read on ${isSingleKey ? quote(lockName(start)) : 'the whole range'}`;
  }
  if (isReserved(start)) return 'cluster:admin, which the reserved keys require';
  if (start === '' && end === '') return `keys:${action} on all keys`;
  const from = quote(decodeUtf8(start));
  const to = end === '' ? 'the end' : quote(decodeUtf8(end));
  return `keys:${action} on ${isSingleKey ? from : `the whole range from ${from} to ${to}`}`;
}

/**
 * Checks that the caller may access a lease. Knowing its ID is not enough: IDs are guessable, and
 * revoking a lease deletes everything attached to it.
 */
function findMissingOwnership(states: States, caller: Caller, permission: PermissionOf<'lease'>) {
  const { action, lease } = permission;
  const { rights } = caller;
  if (rights.isAdmin) return undefined;
  const ownership = authState(states).leaseOwners.get(leaseKey(lease));
  if (ownership !== undefined && ownership.owner === caller.owner) return undefined;
  if (ownership !== undefined && action === 'write') return `ownership of lease ${lease}`;
  if (rights.allows('keys', action, '') && rights.allows('locks', action, '')) return undefined;
  const { attached } = states[keysSlot.name] as KeysState;
  const isCovered =
    attachedCount(attached, lease) <= leaseScanMaxKeys &&
    listLeaseKeys(attached, lease).every(key => coversAttached(rights, action, key));
  return isCovered ? undefined : `${action} access to everything attached to lease ${lease}`;
}

function coversAttached(rights: Rights, action: Action<'keys'>, key: ByteString): boolean {
  if (!isReserved(key)) return rights.covers(action, { start: key, end: endOfKey(key) });
  return rights.allows('locks', action, isLockKey(key) ? lockName(key) : waiterLockName(key));
}
