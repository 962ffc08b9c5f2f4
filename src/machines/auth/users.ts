import { featureLevels } from '../../common/feature-levels.ts';
import { quoteToken } from '../../common/tokenize.ts';
import type { Draft } from '../contract/draft.ts';
import { operation } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { remedyWithReserve } from '../contract/when-full.ts';
import { builtInRoles } from './grant.ts';
import { requireAtMost, requireUser, requireValidName, updateRights } from './invariants.ts';
import { needsAdmin } from './permissions.ts';
import { formatChanges, requireCustomRole } from './roles.ts';
import {
  authLimits,
  authSlot,
  estimateRightsChange,
  listValues,
  nameCodec,
  roleNamesCodec,
  updateAuth,
} from './state.ts';

export const addUser = operation({
  code: 1,
  since: featureLevels.auth,
  input: { name: nameCodec, roles: roleNamesCodec },
  output: {},
  permission: needsAdmin,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: estimateRightsChange,
  apply: (draft, { name, roles: requestedRoles }) => {
    const { users } = draft.get(authSlot);
    requireValidName(draft, name);
    draft.require(!users.has(name), `userExists user "${name}" already exists`);
    requireAtMost(draft, users.size + 1, authLimits.users, 'users');
    const roles = requireRoles(draft, requestedRoles);
    const user = { name, roles, createdAtMs: draft.at.wallMs, number: draft.nextToken() };
    updateAuth(draft, { users: users.with(name, user) });
    return {};
  },
  text: ({ name, roles }) => `AUTH ADD_USER ${formatChanges(name, roles, [])}`,
});

/** Adds roles to a user and removes others. */
export const changeUser = operation({
  code: 2,
  since: featureLevels.auth,
  input: { name: nameCodec, add: roleNamesCodec, remove: roleNamesCodec },
  output: {},
  permission: needsAdmin,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: estimateRightsChange,
  apply: (draft, { name, add, remove }) => {
    const user = requireUser(draft, name);
    for (const role of remove) {
      draft.require(user.roles.includes(role), `notGranted user "${name}" has no role "${role}"`);
    }
    const remainingRoles = user.roles.filter(role => !remove.includes(role));
    const roles = requireRoles(draft, [...remainingRoles, ...add]);
    updateRights(draft, { users: draft.get(authSlot).users.with(name, { ...user, roles }) });
    return {};
  },
  text: ({ name, add, remove }) => `AUTH CHANGE_USER ${formatChanges(name, add, remove)}`,
});

/**
 * Removes a user and revokes its tokens, so that they stay invalid if a user with the same name is
 * added later.
 */
export const removeUser = operation({
  code: 3,
  since: featureLevels.auth,
  input: { name: nameCodec },
  output: {},
  permission: needsAdmin,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: estimateRightsChange,
  apply: (draft, { name }) => {
    requireUser(draft, name);
    const { users, tokens, passwords } = draft.get(authSlot);
    const revokedTokens = listValues(tokens)
      .filter(({ user, revokedAtMs }) => user === name && revokedAtMs === undefined)
      .map(token => [token.id, { ...token, revokedAtMs: draft.at.wallMs }] as const);
    updateRights(draft, { users: users.without(name), tokens: tokens.withAll(revokedTokens) });
    updateAuth(draft, { passwords: passwords.without(name) });
    return {};
  },
  text: ({ name }) => `AUTH REMOVE_USER ${quoteToken(name)}`,
});

/** Returns the roles without duplicates. Aborts if one does not exist, or there are too many. */
function requireRoles(draft: Draft, names: readonly string[]): readonly string[] {
  const roles = [...new Set(names)];
  for (const role of roles) if (!builtInRoles.has(role)) requireCustomRole(draft, role);
  requireAtMost(draft, roles.length, authLimits.rolesPerUser, 'roles per user');
  return roles;
}
