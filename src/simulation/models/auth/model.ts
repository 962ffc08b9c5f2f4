import { builtInRoles, formatGrant, type Grant } from '../../../machines/auth/grant.ts';
import type { MachineModel } from '../model.ts';
import { ModelAborted, type ModelDraft, withKey } from '../model-draft.ts';
import { randomAuthOperation, randomAuthQuery } from './generators.ts';

type AuthRows = {
  users: { name: string; roles: readonly string[]; createdAtMs: number };
  roles: { name: string; grants: readonly Grant[] };
  tokens: {
    id: string;
    user: string;
    label: string;
    createdAtMs: number;
    expiresAtMs?: number | undefined;
    revokedAtMs?: number;
  };
  tokenUses: { id: string; atMs: number };
  passwords: { id: string };
  certificates: { serial: string; name: string; isRevoked: boolean };
  invitations: { name: string; expiresAtMs: number };
};
type AuthTables = { readonly [Name in keyof AuthRows]: ReadonlyMap<string, AuthRows[Name]> };

const getTable = <Name extends keyof AuthRows>(
  draft: ModelDraft,
  name: Name,
): ReadonlyMap<string, AuthRows[Name]> => draft.get<AuthTables>('auth')[name];

const listRows = <Name extends keyof AuthRows>(draft: ModelDraft, name: Name): AuthRows[Name][] =>
  [...getTable(draft, name)].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, row]) => row);

/**
 * Stores a record in an auth table, or deletes the record if `row` is omitted. Aborts the
 * transaction if that would leave no valid admin token.
 */
function writeRow<Name extends keyof AuthRows>(
  draft: ModelDraft,
  name: Name,
  key: string,
  row?: AuthRows[Name],
) {
  const hasAdmin = (): boolean =>
    listRows(draft, 'tokens').some(({ id }) =>
      readTokenGrants(draft, id)?.some(({ action }) => action === 'admin'),
    );
  const hadAdmin = hasAdmin();
  draft.change('auth', { [name]: withKey(getTable(draft, name), key, row) });
  draft.require(hasAdmin() || !hadAdmin, 'lastAdmin');
  return {};
}

function requireRow<Name extends keyof AuthRows>(
  draft: ModelDraft,
  name: Name,
  key: string,
): AuthRows[Name] {
  draft.require(name !== 'roles' || !builtInRoles.has(key), 'builtInRole');
  const row = getTable(draft, name).get(key);
  if (row === undefined) throw new ModelAborted(`${name.slice(0, -1)}NotFound`);
  return row;
}

/** Returns the grants of a token, or undefined if it is not valid. */
export function readTokenGrants(draft: ModelDraft, id: string): readonly Grant[] | undefined {
  const token = getTable(draft, 'tokens').get(id);
  if (token === undefined || token.revokedAtMs !== undefined) return undefined;
  if ((token.expiresAtMs ?? Infinity) <= draft.at.wallMs) return undefined;
  const roles = getTable(draft, 'users').get(token.user)?.roles;
  return roles?.flatMap(role => builtInRoles.get(role) ?? requireRow(draft, 'roles', role).grants);
}

function writeUser(draft: ModelDraft, name: string, roles: readonly string[]) {
  for (const role of roles) if (!builtInRoles.has(role)) requireRow(draft, 'roles', role);
  const existingUser = getTable(draft, 'users').get(name);
  if (existingUser === undefined) draft.nextToken();
  const createdAtMs = existingUser?.createdAtMs ?? draft.at.wallMs;
  return writeRow(draft, 'users', name, { name, roles: [...new Set(roles)], createdAtMs });
}

const hasGrant = (grants: readonly Grant[], grant: Grant): boolean =>
  grants.map(formatGrant).includes(formatGrant(grant));

function writeRole(draft: ModelDraft, name: string, requestedGrants: readonly Grant[]) {
  draft.require(!builtInRoles.has(name), 'builtInRole');
  const grants = requestedGrants.filter(
    (grant, index) => !hasGrant(requestedGrants.slice(0, index), grant),
  );
  return writeRow(draft, 'roles', name, { name, grants });
}

function addToken(draft: ModelDraft, token: Omit<AuthRows['tokens'], 'createdAtMs'>) {
  requireRow(draft, 'users', token.user);
  draft.require(!getTable(draft, 'tokens').has(token.id), 'tokenExists');
  return writeRow(draft, 'tokens', token.id, { ...token, createdAtMs: draft.at.wallMs });
}

function addAdminToken(draft: ModelDraft, id: string, label: string) {
  writeUser(draft, 'admin', ['admin']);
  return addToken(draft, { id, user: 'admin', label });
}

const revokeToken = (draft: ModelDraft, id: string) =>
  writeRow(draft, 'tokens', id, {
    revokedAtMs: draft.at.wallMs,
    ...requireRow(draft, 'tokens', id),
  });

/**
 * The reference model of the auth state machine. It predicts error codes but not messages, and does
 * not model limits, input validation, the audit trail or the last backup.
 */
export const authModel: MachineModel<'auth'> = {
  name: 'auth',
  create: (): AuthTables => ({
    users: new Map(),
    roles: new Map(),
    tokens: new Map(),
    tokenUses: new Map(),
    passwords: new Map(),
    certificates: new Map(),
    invitations: new Map(),
  }),
  operations: {
    'auth.addUser': (draft, { name, roles }) => {
      draft.require(!getTable(draft, 'users').has(name), 'userExists');
      return writeUser(draft, name, roles);
    },
    'auth.changeUser': (draft, { name, add: additions, remove: removals }) => {
      const { roles } = requireRow(draft, 'users', name);
      for (const role of removals) draft.require(roles.includes(role), 'notGranted');
      return writeUser(draft, name, [
        ...roles.filter(role => !removals.includes(role)),
        ...additions,
      ]);
    },
    'auth.removeUser': (draft, { name }) => {
      requireRow(draft, 'users', name);
      for (const { id, user } of listRows(draft, 'tokens'))
        if (user === name) revokeToken(draft, id);
      return writeRow(draft, 'users', name);
    },
    'auth.putRole': (draft, { name, grants }) => {
      const isNew = !getTable(draft, 'roles').has(name);
      writeRole(draft, name, grants);
      return { isNew };
    },
    'auth.changeRole': (draft, { name, add: additions, remove: removals }) => {
      const { grants } = requireRow(draft, 'roles', name);
      for (const grant of removals) draft.require(hasGrant(grants, grant), 'notGranted');
      return writeRole(draft, name, [
        ...grants.filter(grant => !hasGrant(removals, grant)),
        ...additions,
      ]);
    },
    'auth.removeRole': (draft, { name }) => {
      requireRow(draft, 'roles', name);
      draft.require(
        !listRows(draft, 'users').some(({ roles }) => roles.includes(name)),
        'roleInUse',
      );
      return writeRow(draft, 'roles', name);
    },
    'auth.addRole': (draft, { name }) => {
      draft.require(!builtInRoles.has(name) && !getTable(draft, 'roles').has(name), 'roleExists');
      return writeRole(draft, name, []);
    },
    'auth.setKeyAccess': (draft, { name, prefix, read, write }) => {
      const { grants } = requireRow(draft, 'roles', name);
      const reading: Grant = { resource: 'keys', action: 'read', prefix };
      const writing: Grant = { ...reading, action: 'write' };
      const isGranted = hasGrant(grants, reading) || hasGrant(grants, writing);
      draft.require(read || write || isGranted, 'prefixNotGranted');
      return writeRole(draft, name, [
        ...grants.filter(grant => !hasGrant([reading, writing], grant)),
        ...(read ? [reading] : []),
        ...(write ? [writing] : []),
      ]);
    },
    'auth.purgeRole': (draft, { name }) => {
      requireRow(draft, 'roles', name);
      for (const user of listRows(draft, 'users')) {
        const roles = user.roles.filter(role => role !== name);
        writeUser(draft, user.name, roles);
      }
      return writeRow(draft, 'roles', name);
    },
    'auth.setPassword': (draft, { user, id, addsUser }) => {
      if (addsUser) {
        draft.require(!getTable(draft, 'users').has(user), 'userExists');
        writeUser(draft, user, []);
      }
      addToken(draft, { id, user, label: 'password' });
      const previous = getTable(draft, 'passwords').get(user);
      if (previous !== undefined) revokeToken(draft, previous.id);
      return writeRow(draft, 'passwords', user, { id });
    },
    'auth.createToken': (draft, { id, user, label, ttlMs }) => {
      const expiresAtMs = ttlMs && draft.at.wallMs + ttlMs;
      addToken(draft, { id, user, label, expiresAtMs });
      return { expiresAtMs };
    },
    'auth.revokeToken': (draft, { id }) => revokeToken(draft, id),
    'auth.bootstrap': (draft, { id }) => {
      draft.require(!draft.get<{ isBootstrapped?: true }>('auth').isBootstrapped, 'bootstrapped');
      draft.change('auth', { isBootstrapped: true });
      return getTable(draft, 'tokens').has(id) ? {} : addAdminToken(draft, id, 'bootstrap');
    },
    'auth.recover': (draft, { id }) => addAdminToken(draft, id, 'recovery'),
    'auth.registerCertificate': (draft, { serial, name }) => {
      const isRevoked = getTable(draft, 'certificates').get(serial)?.isRevoked ?? false;
      return writeRow(draft, 'certificates', serial, { serial, name, isRevoked });
    },
    'auth.revokeCertificate': (draft, { serial, name }) =>
      writeRow(draft, 'certificates', serial, { serial, name, isRevoked: true }),
    'auth.invite': (draft, { name, ttlMs }) => {
      const expiresAtMs = draft.at.wallMs + ttlMs;
      writeRow(draft, 'invitations', name, { name, expiresAtMs });
      return { expiresAtMs };
    },
    'auth.removeInvitation': (draft, { name }) => {
      const existed = getTable(draft, 'invitations').has(name);
      writeRow(draft, 'invitations', name);
      return { existed };
    },
    'auth.record': () => ({}),
    'auth.recordBackup': () => ({}),
    'auth.recordBackupKind': () => ({}),
    'auth.recordTokenUse': (draft, { uses }) => {
      const { wallMs } = draft.at;
      for (const { id, ageMs } of uses.filter(use => getTable(draft, 'tokens').has(use.id))) {
        const times = [getTable(draft, 'tokenUses').get(id)?.atMs ?? 0, wallMs - ageMs];
        writeRow(draft, 'tokenUses', id, { id, atMs: Math.min(wallMs, Math.max(...times)) });
      }
      return {};
    },
  },
  conditions: {},
  queries: {
    'auth.users': draft => ({ users: listRows(draft, 'users') }),
    'auth.roles': draft => ({
      roles: [
        ...[...builtInRoles].map(([name, grants]) => ({ name, grants, isBuiltIn: true })),
        ...listRows(draft, 'roles').map(role => ({ ...role, isBuiltIn: false })),
      ],
    }),
    'auth.tokens': (draft, { user }: { readonly user?: string }) => ({
      tokens: listRows(draft, 'tokens').filter(token => token.user === (user ?? token.user)),
    }),
    'auth.tokenUses': draft => ({ uses: listRows(draft, 'tokenUses') }),
    'auth.revokedSerials': draft => ({
      serials: listRows(draft, 'certificates').flatMap(row => (row.isRevoked ? row.serial : [])),
    }),
    'auth.invitations': draft => ({ invitations: listRows(draft, 'invitations') }),
  },
  due: draft => {
    for (const { name, expiresAtMs } of getTable(draft, 'invitations').values()) {
      if (expiresAtMs <= draft.at.wallMs) writeRow(draft, 'invitations', name);
    }
  },
  leaseEnded: () => undefined,
  passed: () => undefined,
  operation: randomAuthOperation,
  condition: () => undefined,
  question: randomAuthQuery,
};
