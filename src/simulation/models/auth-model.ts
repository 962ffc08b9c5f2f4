import { builtInRoles, formatGrant, type Grant } from '../../machines/auth/grant.ts';
import { randomAuthOperation, randomAuthQuery } from './auth-generators.ts';
import type { MachineModel } from './model.ts';
import { ModelAborted, type ModelDraft, withKey } from './model-draft.ts';

type Rows = {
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
  certificates: { serial: string; name: string; isRevoked: boolean };
  invitations: { name: string; expiresAtMs: number };
};
type Tables = { readonly [Name in keyof Rows]: ReadonlyMap<string, Rows[Name]> };

const table = <Name extends keyof Rows>(
  draft: ModelDraft,
  name: Name,
): ReadonlyMap<string, Rows[Name]> => draft.get<Tables>('auth')[name];

const rows = <Name extends keyof Rows>(draft: ModelDraft, name: Name): Rows[Name][] =>
  [...table(draft, name)].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, row]) => row);

/**
 * Stores a record in an auth table, or deletes the record if `row` is omitted. Aborts the
 * transaction if that would leave no valid admin token.
 */
function write<Name extends keyof Rows>(
  draft: ModelDraft,
  name: Name,
  key: string,
  row?: Rows[Name],
) {
  const hasAdmin = (): boolean =>
    rows(draft, 'tokens').some(({ id }) =>
      readTokenGrants(draft, id)?.some(({ action }) => action === 'admin'),
    );
  const hadAdmin = hasAdmin();
  draft.change('auth', { [name]: withKey(table(draft, name), key, row) });
  draft.demand(hasAdmin() || !hadAdmin, 'lastAdmin');
  return {};
}

function find<Name extends keyof Rows>(draft: ModelDraft, name: Name, key: string): Rows[Name] {
  draft.demand(name !== 'roles' || !builtInRoles.has(key), 'builtInRole');
  const row = table(draft, name).get(key);
  if (row === undefined) throw new ModelAborted(`${name.slice(0, -1)}NotFound`);
  return row;
}

/** Returns the grants of a token, or undefined if it is not valid. */
export function readTokenGrants(draft: ModelDraft, id: string): readonly Grant[] | undefined {
  const token = table(draft, 'tokens').get(id);
  if (token === undefined || token.revokedAtMs !== undefined) return undefined;
  if ((token.expiresAtMs ?? Infinity) <= draft.at.wallMs) return undefined;
  const roles = table(draft, 'users').get(token.user)?.roles;
  return roles?.flatMap(role => builtInRoles.get(role) ?? find(draft, 'roles', role).grants);
}

function writeUser(draft: ModelDraft, name: string, roles: readonly string[]) {
  for (const role of roles) if (!builtInRoles.has(role)) find(draft, 'roles', role);
  const existing = table(draft, 'users').get(name);
  if (existing === undefined) draft.nextToken();
  const createdAtMs = existing?.createdAtMs ?? draft.at.wallMs;
  return write(draft, 'users', name, { name, roles: [...new Set(roles)], createdAtMs });
}

const contains = (grants: readonly Grant[], grant: Grant): boolean =>
  grants.map(formatGrant).includes(formatGrant(grant));

function writeRole(draft: ModelDraft, name: string, all: readonly Grant[]) {
  draft.demand(!builtInRoles.has(name), 'builtInRole');
  const grants = all.filter((grant, index) => !contains(all.slice(0, index), grant));
  return write(draft, 'roles', name, { name, grants });
}

function addToken(draft: ModelDraft, token: Omit<Rows['tokens'], 'createdAtMs'>) {
  find(draft, 'users', token.user);
  draft.demand(!table(draft, 'tokens').has(token.id), 'tokenExists');
  return write(draft, 'tokens', token.id, { ...token, createdAtMs: draft.at.wallMs });
}

function addAdminToken(draft: ModelDraft, id: string, label: string) {
  writeUser(draft, 'admin', ['admin']);
  return addToken(draft, { id, user: 'admin', label });
}

const revoke = (draft: ModelDraft, id: string) =>
  write(draft, 'tokens', id, { revokedAtMs: draft.at.wallMs, ...find(draft, 'tokens', id) });

/**
 * The reference model of the auth state machine. It predicts error codes but not messages, and does
 * not model limits, input validation or the audit trail.
 */
export const authModel: MachineModel<'auth'> = {
  name: 'auth',
  create: (): Tables => ({
    users: new Map(),
    roles: new Map(),
    tokens: new Map(),
    certificates: new Map(),
    invitations: new Map(),
  }),
  operations: {
    'auth.addUser': (draft, { name, roles }) => {
      draft.demand(!table(draft, 'users').has(name), 'userExists');
      return writeUser(draft, name, roles);
    },
    'auth.changeUser': (draft, { name, add, remove }) => {
      const { roles } = find(draft, 'users', name);
      for (const role of remove) draft.demand(roles.includes(role), 'notGranted');
      return writeUser(draft, name, [...roles.filter(role => !remove.includes(role)), ...add]);
    },
    'auth.removeUser': (draft, { name }) => {
      find(draft, 'users', name);
      for (const { id, user } of rows(draft, 'tokens')) if (user === name) revoke(draft, id);
      return write(draft, 'users', name);
    },
    'auth.putRole': (draft, { name, grants }) => {
      const isNew = !table(draft, 'roles').has(name);
      writeRole(draft, name, grants);
      return { isNew };
    },
    'auth.changeRole': (draft, { name, add, remove }) => {
      const { grants } = find(draft, 'roles', name);
      for (const grant of remove) draft.demand(contains(grants, grant), 'notGranted');
      return writeRole(draft, name, [...grants.filter(grant => !contains(remove, grant)), ...add]);
    },
    'auth.removeRole': (draft, { name }) => {
      find(draft, 'roles', name);
      draft.demand(!rows(draft, 'users').some(({ roles }) => roles.includes(name)), 'roleInUse');
      return write(draft, 'roles', name);
    },
    'auth.createToken': (draft, { id, user, label, ttlMs }) => {
      const expiresAtMs = ttlMs && draft.at.wallMs + ttlMs;
      addToken(draft, { id, user, label, expiresAtMs });
      return { expiresAtMs };
    },
    'auth.revokeToken': (draft, { id }) => revoke(draft, id),
    'auth.bootstrap': (draft, { id }) => {
      draft.demand(!draft.get<{ isBootstrapped?: true }>('auth').isBootstrapped, 'bootstrapped');
      draft.change('auth', { isBootstrapped: true });
      return table(draft, 'tokens').has(id) ? {} : addAdminToken(draft, id, 'bootstrap');
    },
    'auth.recover': (draft, { id }) => addAdminToken(draft, id, 'recovery'),
    'auth.registerCertificate': (draft, { serial, name }) => {
      const isRevoked = table(draft, 'certificates').get(serial)?.isRevoked ?? false;
      return write(draft, 'certificates', serial, { serial, name, isRevoked });
    },
    'auth.revokeCertificate': (draft, { serial, name }) =>
      write(draft, 'certificates', serial, { serial, name, isRevoked: true }),
    'auth.invite': (draft, { name, ttlMs }) => {
      const expiresAtMs = draft.at.wallMs + ttlMs;
      write(draft, 'invitations', name, { name, expiresAtMs });
      return { expiresAtMs };
    },
    'auth.removeInvitation': (draft, { name }) => {
      const existed = table(draft, 'invitations').has(name);
      write(draft, 'invitations', name);
      return { existed };
    },
    'auth.record': () => ({}),
  },
  conditions: {},
  queries: {
    'auth.users': draft => ({ users: rows(draft, 'users') }),
    'auth.roles': draft => ({
      roles: [
        ...[...builtInRoles].map(([name, grants]) => ({ name, grants, isBuiltIn: true })),
        ...rows(draft, 'roles').map(role => ({ ...role, isBuiltIn: false })),
      ],
    }),
    'auth.tokens': (draft, { user }: { readonly user?: string }) => ({
      tokens: rows(draft, 'tokens').filter(token => token.user === (user ?? token.user)),
    }),
    'auth.revokedSerials': draft => ({
      serials: rows(draft, 'certificates').flatMap(row => (row.isRevoked ? row.serial : [])),
    }),
    'auth.invitations': draft => ({ invitations: rows(draft, 'invitations') }),
  },
  due: draft => {
    for (const { name, expiresAtMs } of table(draft, 'invitations').values()) {
      if (expiresAtMs <= draft.at.wallMs) write(draft, 'invitations', name);
    }
  },
  leaseEnded: () => undefined,
  passed: () => undefined,
  operation: randomAuthOperation,
  condition: () => undefined,
  question: randomAuthQuery,
};
