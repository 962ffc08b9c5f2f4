import { flag, text } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { operation } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { remedyWithReserve } from '../contract/when-full.ts';
import { builtInRoles, formatGrant, type Grant, prefixMaxBytes } from './grant.ts';
import { updateRights } from './invariants.ts';
import { needsAdmin } from './permissions.ts';
import { formatChanges, putRole, removeRole, requireCustomRole } from './roles.ts';
import { authSlot, estimateRightsChange, listValues, nameCodec } from './state.ts';

/*
 * The role changes of etcd's API that depend on the current state. Reading that state before
 * sending an ordinary change would lose concurrent changes.
 */

/** Creates a role without grants. Unlike `putRole`, it aborts if the role exists. */
export const addRole = operation({
  code: 20,
  since: featureLevels.etcdUsers,
  input: { name: nameCodec },
  output: {},
  permission: needsAdmin,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: estimateRightsChange,
  apply: (draft, { name }) => {
    const exists = builtInRoles.has(name) || draft.get(authSlot).roles.has(name);
    draft.require(!exists, `roleExists role "${name}" already exists`);
    putRole.apply(draft, { name, grants: [] });
    return {};
  },
  text: ({ name }) => `AUTH ADD_ROLE ${quoteToken(name)}`,
});

type KeyAccess = { readonly prefix: string; readonly read: boolean; readonly write: boolean };

const toKeyGrants = (access: KeyAccess): Grant[] =>
  (['read', 'write'] as const)
    .filter(action => access[action])
    .map(action => ({ resource: 'keys', action, prefix: access.prefix }));

/** Replaces a role's grants on one key prefix. Aborts if it grants none and the role has none. */
export const setKeyAccess = operation({
  code: 21,
  since: featureLevels.etcdUsers,
  input: { name: nameCodec, prefix: text({ max: prefixMaxBytes }), read: flag, write: flag },
  output: {},
  permission: needsAdmin,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: estimateRightsChange,
  apply: (draft, { name, ...access }) => {
    const { grants } = requireCustomRole(draft, name);
    const otherGrants = grants.filter(
      ({ resource, prefix }) => resource !== 'keys' || prefix !== access.prefix,
    );
    draft.require(
      access.read || access.write || otherGrants.length < grants.length,
      `prefixNotGranted role "${name}" has no grant on this key prefix`,
    );
    putRole.apply(draft, { name, grants: [...otherGrants, ...toKeyGrants(access)] });
    return {};
  },
  text: ({ name, prefix, read, write }) => {
    const granted = toKeyGrants({ prefix, read, write }).map(formatGrant);
    const withheld = toKeyGrants({ prefix, read: !read, write: !write }).map(formatGrant);
    return `AUTH SET_KEY_ACCESS ${formatChanges(name, granted, withheld)}`;
  },
});

/** Takes a role from all users, and removes it. */
export const purgeRole = operation({
  code: 22,
  since: featureLevels.etcdUsers,
  input: { name: nameCodec },
  output: {},
  permission: needsAdmin,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: estimateRightsChange,
  apply: (draft, { name }) => {
    requireCustomRole(draft, name);
    const { users } = draft.get(authSlot);
    const changedUsers = listValues(users)
      .filter(({ roles }) => roles.includes(name))
      .map(user => ({ ...user, roles: user.roles.filter(role => role !== name) }));
    updateRights(draft, { users: users.withAll(changedUsers.map(user => [user.name, user])) });
    return removeRole.apply(draft, { name });
  },
  text: ({ name }) => `AUTH PURGE_ROLE ${quoteToken(name)}`,
});
