import { count, fields, flag, list, optional } from '../../common/codec/codecs.ts';
import { query, unitCost } from '../contract/machine.ts';
import { needs } from '../contract/permission.ts';
import { listAuditRecords } from './audit.ts';
import { isSameHash } from './caller.ts';
import { builtInRoles, grantCodec } from './grant.ts';
import { needsAdmin } from './permissions.ts';
import {
  type AuthState,
  auditRecordCodec,
  authLimits,
  certificateCodec,
  certificateFields,
  grantsCodec,
  hashCodec,
  invitationFields,
  listGrants,
  listValues,
  nameCodec,
  roleNamesCodec,
  tokenFields,
  tokenUseCodec,
  userFields,
} from './state.ts';

const listUsersQuery = query({
  input: {},
  output: { users: list(fields(userFields)) },
  permission: needsAdmin,
  cost: ({ users }: AuthState) => users.size,
  execute: (state: AuthState) => ({
    users: listValues(state.users).map(({ number: _number, ...user }) => user),
  }),
});

/** Lists the built-in roles, then the custom ones. */
const listRolesQuery = query({
  input: {},
  output: { roles: list(fields({ name: nameCodec, grants: grantsCodec, isBuiltIn: flag })) },
  permission: needsAdmin,
  cost: ({ roles }: AuthState) =>
    listValues(roles).reduce((sum, { grants }) => sum + 1 + grants.length, 0),
  execute: (state: AuthState) => ({
    roles: [
      ...Array.from(builtInRoles, ([name, grants]) => ({ name, grants, isBuiltIn: true })),
      ...listValues(state.roles).map(role => ({ ...role, isBuiltIn: false })),
    ],
  }),
});

/** Lists the tokens of one user or of all, including expired and revoked ones. */
const listTokensQuery = query({
  input: { user: optional(nameCodec) },
  output: { tokens: list(fields(tokenFields)) },
  permission: needsAdmin,
  cost: ({ tokens }: AuthState) => tokens.size,
  execute: (state: AuthState, { user }) => ({
    tokens: listValues(state.tokens)
      .filter(token => user === undefined || token.user === user)
      .map(({ hash: _hash, ...token }) => token),
  }),
});

const listTokenUsesQuery = query({
  input: {},
  output: { uses: list(tokenUseCodec) },
  permission: needsAdmin,
  cost: ({ tokenUses }: AuthState) => tokenUses.size,
  execute: (state: AuthState) => ({ uses: listValues(state.tokenUses) }),
});

/** Lists the certificates that members have presented, and the revoked ones. */
const listCertificatesQuery = query({
  input: {},
  output: { certificates: list(certificateCodec) },
  permission: needsAdmin,
  cost: ({ certificates }: AuthState) => certificates.size,
  execute: (state: AuthState) => ({ certificates: listValues(state.certificates) }),
});

/** Describes the user and the rights of a token. */
const whoamiQuery = query({
  input: { id: tokenFields.id },
  output: {
    found: optional(
      fields({
        user: nameCodec,
        roles: roleNamesCodec,
        grants: list(grantCodec),
        expiresAtMs: optional(count()),
      }),
    ),
  },
  permission: ({ id }) => needs.identified(needs.ownToken(id)),
  cost: unitCost,
  execute: (state: AuthState, { id }) => {
    const { user: name = '', expiresAtMs, revokedAtMs } = state.tokens.get(id) ?? {};
    const user = state.users.get(name);
    if (user === undefined || revokedAtMs !== undefined) return { found: undefined };
    const grants = listGrants(state, user);
    return { found: { user: name, roles: user.roles, grants, expiresAtMs } };
  },
});

/** Lists the audit records whose number is greater than `after`, oldest first. */
const auditTrailQuery = query({
  input: { after: count(), limit: count({ min: 1, max: authLimits.auditRecords }) },
  output: { records: list(auditRecordCodec) },
  permission: needsAdmin,
  cost: () => authLimits.auditRecords,
  execute: (state: AuthState, { after, limit }) => ({
    records: listAuditRecords(state, after).slice(0, limit),
  }),
});

const revokedSerialsQuery = query({
  input: {},
  output: { serials: list(certificateFields.serial) },
  permission: needs.authenticated,
  cost: ({ certificates }: AuthState) => certificates.size,
  execute: ({ certificates }: AuthState) => ({
    serials: listValues(certificates).flatMap(({ serial, isRevoked }) => (isRevoked ? serial : [])),
  }),
});

const listInvitationsQuery = query({
  input: {},
  output: { invitations: list(fields({ name: invitationFields.name, expiresAtMs: count() })) },
  permission: needsAdmin,
  cost: unitCost,
  execute: (state: AuthState) => ({
    invitations: listValues(state.invitations).map(({ name, expiresAtMs }) => ({
      name,
      expiresAtMs,
    })),
  }),
});

/**
 * Returns an invitation to a joining server. That server has no token or certificate yet, so it is
 * identified by `proofHash` alone.
 */
const findInvitationQuery = query({
  input: { proofHash: hashCodec },
  output: {
    found: optional(fields({ name: invitationFields.name, sealed: invitationFields.sealed })),
  },
  permission: needs.public,
  cost: unitCost,
  execute: (state: AuthState, { proofHash }, { wallMs }) => {
    const match = listValues(state.invitations).find(
      candidate => isSameHash(candidate.proofHash, proofHash) && wallMs < candidate.expiresAtMs,
    );
    return { found: match && { name: match.name, sealed: match.sealed } };
  },
});

export const authQueries = {
  users: listUsersQuery,
  roles: listRolesQuery,
  tokens: listTokensQuery,
  tokenUses: listTokenUsesQuery,
  certificates: listCertificatesQuery,
  whoami: whoamiQuery,
  audit: auditTrailQuery,
  revokedSerials: revokedSerialsQuery,
  invitations: listInvitationsQuery,
  invitation: findInvitationQuery,
};
