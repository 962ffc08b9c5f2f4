import { flag } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { Aborted, type Draft } from '../contract/draft.ts';
import { operation } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { remedyWithReserve } from '../contract/when-full.ts';
import {
  builtInRoles,
  findGrantProblem,
  formatGrant,
  type Grant,
  getGrantsLevel,
} from './grant.ts';
import { requireAtMost, requireValidName, updateRights } from './invariants.ts';
import { needsAdmin } from './permissions.ts';
import {
  authLimits,
  authSlot,
  estimateRightsChange,
  grantsCodec,
  listValues,
  nameCodec,
  type Role,
  updateAuth,
} from './state.ts';

/** Creates a role, or replaces all of its grants. */
export const putRole = operation({
  code: 4,
  since: featureLevels.auth,
  inputLevel: ({ grants }) => getGrantsLevel(grants),
  input: { name: nameCodec, grants: grantsCodec },
  output: { isNew: flag },
  permission: needsAdmin,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: estimateRightsChange,
  apply: (draft, { name, grants }) => {
    requireValidName(draft, name);
    requireNotBuiltIn(draft, name);
    const isNew = !draft.get(authSlot).roles.has(name);
    saveRole(draft, name, grants);
    return { isNew };
  },
  text: ({ name, grants }) => `AUTH PUT_ROLE ${formatChanges(name, grants.map(formatGrant), [])}`,
});

/** Adds grants to a role and removes others. */
export const changeRole = operation({
  code: 5,
  since: featureLevels.auth,
  inputLevel: ({ add, remove }) => getGrantsLevel([...add, ...remove]),
  input: { name: nameCodec, add: grantsCodec, remove: grantsCodec },
  output: {},
  permission: needsAdmin,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: estimateRightsChange,
  apply: (draft, { name, add, remove }) => {
    const grants = indexGrants(requireCustomRole(draft, name).grants);
    for (const grant of indexGrants(remove).keys()) {
      draft.require(grants.delete(grant), `notGranted role "${name}" has no grant ${grant}`);
    }
    saveRole(draft, name, [...grants.values(), ...add]);
    return {};
  },
  text: ({ name, add, remove }) =>
    `AUTH CHANGE_ROLE ${formatChanges(name, add.map(formatGrant), remove.map(formatGrant))}`,
});

/** Removes a role that no user has. */
export const removeRole = operation({
  code: 6,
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
    requireCustomRole(draft, name);
    const { users, roles } = draft.get(authSlot);
    const userWithRole = listValues(users).find(user => user.roles.includes(name));
    if (userWithRole)
      throw new Aborted(`roleInUse user "${userWithRole.name}" still has role "${name}"`);
    updateAuth(draft, { roles: roles.without(name) });
    return {};
  },
  text: ({ name }) => `AUTH REMOVE_ROLE ${quoteToken(name)}`,
});

/** Formats a change to a user or role as `NAME +ADDED -REMOVED`. */
export const formatChanges = (
  name: string,
  add: readonly string[],
  remove: readonly string[],
): string =>
  [name, ...add.map(item => `+${item}`), ...remove.map(item => `-${item}`)]
    .map(quoteToken)
    .join(' ');

export function requireCustomRole(draft: Draft, name: string): Role {
  requireNotBuiltIn(draft, name);
  const role = draft.get(authSlot).roles.get(name);
  if (role === undefined) throw new Aborted(`roleNotFound there is no role "${name}"`);
  return role;
}

function requireNotBuiltIn(draft: Draft, name: string): void {
  draft.require(!builtInRoles.has(name), `builtInRole the built-in role "${name}" cannot change`);
}

const indexGrants = (grants: readonly Grant[]): Map<string, Grant> =>
  new Map(grants.map(grant => [formatGrant(grant), grant]));

function saveRole(draft: Draft, name: string, requestedGrants: readonly Grant[]): void {
  const grants = [...indexGrants(requestedGrants).values()];
  const hasStreams = draft.level >= featureLevels.journalStreams;
  for (const grant of grants) {
    const problem = findGrantProblem(grant, hasStreams);
    if (problem !== undefined) throw new Aborted(`invalidGrant ${problem}`);
  }
  requireAtMost(draft, grants.length, authLimits.grantsPerRole, 'grants per role');
  const roles = draft.get(authSlot).roles.with(name, { name, grants });
  requireAtMost(draft, roles.size, authLimits.roles, 'roles');
  updateRights(draft, { roles });
}
