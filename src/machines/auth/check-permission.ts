import { type ByteString, decodeUtf8, endOfKey } from '../../common/codec/byte-string.ts';
import type { States } from '../contract/draft.ts';
import { getState } from '../contract/draft.ts';
import type { Action, Permission } from '../contract/permission.ts';
import { countLeaseKeys, listKeysOfLeases } from '../kv/lease-index.ts';
import {
  isLockKey,
  isReservedKey,
  parseLockName,
  parseWaiterLockName,
  toKeyRange,
} from '../kv/reserved.ts';
import { keysSlot } from '../kv/state.ts';
import { leaseKey } from '../leases/lease-table.ts';
import { type Caller, describePrincipal } from './caller.ts';
import { supportsPrefix } from './grant.ts';
import type { Denial } from './principal.ts';
import type { Rights } from './rights.ts';
import { getAuthState } from './state.ts';

type PermissionOf<Type> = Extract<Permission, { readonly type: Type }>;

/**
 * Maximum number of a lease's attached keys that a permission check inspects. For a lease with more
 * keys, the caller needs grants on all keys and locks.
 */
const leaseScanMaxKeys = 100;
const deniedNameMaxLength = 60;

export const missingTokenDenial: Denial = {
  code: 'unauthenticated',
  detail: 'this request requires a token',
};

/**
 * Returns undefined if the caller has the permission, or else a denial that names what it lacks.
 */
export function checkPermission(
  states: States,
  caller: Caller,
  permission: Permission,
): Denial | undefined {
  const { principal } = caller;
  if (principal.kind === 'anonymous')
    return requiresIdentity(permission) ? missingTokenDenial : undefined;
  const missingRight = findMissingRight(states, caller, permission);
  if (missingRight === undefined) return undefined;
  const detail = `${describePrincipal(states, principal)} lacks ${missingRight}`;
  return { code: 'permissionDenied', detail };
}

const requiresIdentity = (permission: Permission): boolean =>
  permission.type === 'identified' ||
  ('permissions' in permission && permission.permissions.some(requiresIdentity));

function findMissingRight(
  states: States,
  caller: Caller,
  permission: Permission,
): string | undefined {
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
      const isOwnToken = principal.kind === 'token' && principal.id === permission.id;
      return isOwnToken || rights.isAdmin ? undefined : 'cluster:admin';
    }
    case 'identified':
      return findMissingRight(states, caller, permission.permission);
    case 'lookedUp':
      return (
        findMissingRight(states, caller, permission.sufficient) &&
        findMissingRight(states, caller, permission.lookUp())
      );
    case 'all':
      return findFirstMissingRight(states, caller, permission.permissions);
    case 'any': {
      const missingRight = permission.permissions.map(option =>
        findMissingRight(states, caller, option),
      );
      return missingRight.includes(undefined) ? undefined : missingRight.join(' or ');
    }
  }
}

function findFirstMissingRight(states: States, caller: Caller, permissions: readonly Permission[]) {
  for (const permission of permissions) {
    const missingRight = findMissingRight(states, caller, permission);
    if (missingRight !== undefined) return missingRight;
  }
  return undefined;
}

const quoteName = (name: string): string => JSON.stringify(name.slice(0, deniedNameMaxLength));

function findMissingGrant(rights: Rights, permission: PermissionOf<'grant'>) {
  const { resource, action, name, isNameHidden, acceptsAnyAction } = permission;
  if (rights.allows(resource, acceptsAnyAction ? undefined : action, name)) return undefined;
  if (isNameHidden) return `${resource}:${action} for the given ID`;
  const isWhole = resource === 'journal' ? name === '' : !supportsPrefix(resource);
  if (name === undefined || isWhole) return `${resource}:${action}`;
  return `${resource}:${action} on ${name === '' ? `all ${resource}` : quoteName(name)}`;
}

function findMissingRange(rights: Rights, permission: PermissionOf<'range'>) {
  const { action, start, end } = permission;
  const range = toKeyRange(permission);
  // Reading an empty range reveals only the revision, which every watcher needs.
  if (action === 'read' && range.start === range.end) return undefined;
  if (rights.covers(action, range)) return undefined;
  const isSingleKey = end === endOfKey(start);
  if (action === 'read' && isLockKey(start)) {
    return `locks:read on ${isSingleKey ? quoteName(parseLockName(start)) : 'the whole range'}`;
  }
  if (isReservedKey(start)) return 'cluster:admin, which the reserved keys require';
  if (start === '' && end === '') return `keys:${action} on all keys`;
  const quotedStart = quoteName(decodeUtf8(start));
  const quotedEnd = end === '' ? 'the end' : quoteName(decodeUtf8(end));
  return `keys:${action} on ${isSingleKey ? quotedStart : `the whole range from ${quotedStart} to ${quotedEnd}`}`;
}

/**
 * Checks that the caller may access a lease. Knowing its ID is not enough: IDs are guessable, and
 * revoking a lease deletes everything attached to it.
 */
function findMissingOwnership(states: States, caller: Caller, permission: PermissionOf<'lease'>) {
  const { action, lease } = permission;
  const { rights } = caller;
  if (rights.isAdmin) return undefined;
  const ownership = getAuthState(states).leaseOwners.get(leaseKey(lease));
  if (ownership !== undefined && ownership.owner === caller.owner) return undefined;
  if (ownership !== undefined && action === 'write') return `ownership of lease ${lease}`;
  if (rights.allows('keys', action, '') && rights.allows('locks', action, '')) return undefined;
  const { attached } = getState(states, keysSlot);
  const isCovered =
    countLeaseKeys(attached, lease) <= leaseScanMaxKeys &&
    listKeysOfLeases(attached, [lease]).every(key => coversAttachedKey(rights, action, key));
  return isCovered ? undefined : `${action} access to everything attached to lease ${lease}`;
}

function coversAttachedKey(rights: Rights, action: Action<'keys'>, key: ByteString): boolean {
  if (!isReservedKey(key)) return rights.covers(action, { start: key, end: endOfKey(key) });
  return rights.allows(
    'locks',
    action,
    isLockKey(key) ? parseLockName(key) : parseWaiterLockName(key),
  );
}
