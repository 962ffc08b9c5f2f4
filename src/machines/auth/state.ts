import { backupKinds } from '../../common/backup-kinds.ts';
import type { ValueOf } from '../../common/codec/codec.ts';
import {
  byteString,
  count,
  enumeration,
  fields,
  flag,
  list,
  optional,
  text,
} from '../../common/codec/codecs.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { dayMs } from '../../common/units.ts';
import type { Draft, Slot, States } from '../contract/draft.ts';
import { getState } from '../contract/draft.ts';
import { builtInRoles, type Grant, grantCodec } from './grant.ts';
import { identityNameCodec, tokenIdCodec } from './principal.ts';

/** Changing one of these limits requires a new feature level. */
export const authLimits = {
  users: 1000,
  roles: 256,
  rolesPerUser: 16,
  grantsPerRole: 64,
  tokens: 10_000,
  tokenUsesPerEntry: 1000,
  certificates: 10_000,
  /** From feature level 9 on, revocations may fill the table of certificates up to this size. */
  revokedCertificates: 100_000,
  invitations: 16,
  auditRecords: 1000,
  labelBytes: 100,
  authorBytes: 200,
  actionBytes: 500,
  sealedBytes: 64 * 1024,
  tokenTtlMs: 100 * 365 * dayMs,
  invitationTtlMs: 7 * dayMs,
} as const;

export const nameCodec = text({ min: 1, max: 64 });
/** A SHA-256 hash in hexadecimal. */
export const hashCodec = text({ min: 1, max: 64 });
export const roleNamesCodec = list(nameCodec, { max: authLimits.rolesPerUser });
export const grantsCodec = list(grantCodec, { max: authLimits.grantsPerRole });

export const userFields = { name: nameCodec, roles: roleNamesCodec, createdAtMs: count() };
export const userCodec = fields({
  ...userFields,
  /**
   * Unique user number. It is never reused, so a new user with the same name inherits no lease,
   * session or cached result.
   */
  number: count(),
});
export type User = ValueOf<typeof userCodec>;

export const roleCodec = fields({ name: nameCodec, grants: grantsCodec });
export type Role = ValueOf<typeof roleCodec>;

/** The fields of a token that queries may return. All times are wall-clock times. */
export const tokenFields = {
  id: tokenIdCodec,
  user: nameCodec,
  label: text({ max: authLimits.labelBytes }),
  createdAtMs: count(),
  expiresAtMs: optional(count()),
  revokedAtMs: optional(count()),
};
export const tokenCodec = fields({ ...tokenFields, hash: hashCodec });
export type TokenRecord = ValueOf<typeof tokenCodec>;

/** The token that a user's password yields, and the salt with which it is derived. */
export const passwordFields = {
  user: nameCodec,
  id: tokenIdCodec,
  salt: text({ min: 1, max: 64 }),
};
export const passwordCodec = fields(passwordFields);

/** The wall-clock time of a token's last recorded use. */
export const tokenUseCodec = fields({ id: tokenIdCodec, atMs: count() });

/** The wall-clock time of the last backup, and the age at which it is overdue (0 for never). */
export const lastBackupCodec = fields({ atMs: count(), maxAgeMs: count() });
export const backupKindCodec = enumeration(...backupKinds);
export const backupRecordCodec = fields({
  kind: backupKindCodec,
  atMs: count(),
  maxAgeMs: count(),
});

export const certificateFields = {
  /** The certificate's serial number, in lower-case hexadecimal. */
  serial: text({ min: 1, max: 64 }),
  name: identityNameCodec,
  expiresAtMs: count(),
};
/** The cluster and the data directory of the member that presented a certificate. */
export const certificateMemberCodec = optional(
  fields({ clusterId: text({ max: 256 }), directoryId: text({ max: 256 }) }),
);
export const certificateCodec = fields({
  ...certificateFields,
  member: certificateMemberCodec,
  isRevoked: flag,
});
export type CertificateRecord = ValueOf<typeof certificateCodec>;

export const invitationFields = {
  name: identityNameCodec,
  proofHash: hashCodec,
  /** The new server's credentials, encrypted with a key that the cluster never sees. */
  sealed: byteString({ max: authLimits.sealedBytes }),
};
export const invitationCodec = fields({ ...invitationFields, expiresAtMs: count() });
export type InvitationRecord = ValueOf<typeof invitationCodec>;

export const auditRecordCodec = fields({
  number: count(),
  atMs: count(),
  author: text({ max: authLimits.authorBytes }),
  action: text({ max: authLimits.actionBytes }),
});
export type AuditRecord = ValueOf<typeof auditRecordCodec>;

/** The ID of the user, server or gateway that created a lease, session or idempotency key. */
export const ownerCodec = text({ min: 1, max: 300 });
export const leaseOwnerCodec = fields({ lease: count(), owner: ownerCodec });

export type AuthState = {
  readonly users: PersistentMap<User>;
  /** Custom roles. */
  readonly roles: PersistentMap<Role>;
  /**
   * Tokens by ID. Expired and revoked tokens are kept until the table is full, so that an error can
   * say why a token is invalid.
   */
  readonly tokens: PersistentMap<TokenRecord>;
  /** By token ID. Empty below feature level 9. */
  readonly tokenUses: PersistentMap<ValueOf<typeof tokenUseCodec>>;
  /** By user name. The token of each is valid. Empty below feature level 12. */
  readonly passwords: PersistentMap<ValueOf<typeof passwordCodec>>;
  /** The members' certificates and the revoked ones, by serial number. */
  readonly certificates: PersistentMap<CertificateRecord>;
  readonly invitations: PersistentMap<InvitationRecord>;
  /**
   * The user who created each lease, keyed by `leaseKey`. Leases created implicitly for one key or
   * lock, and leases granted without credentials, have no entry.
   */
  readonly leaseOwners: PersistentMap<ValueOf<typeof leaseOwnerCodec>>;
  /** The audit trail: the most recent admin actions, keyed by record number (`auditKey`). */
  readonly audit: PersistentMap<AuditRecord>;
  /** The number of the latest audit record. Every change of rights increases it. */
  readonly revision: number;
  /** Whether the admin token from the configuration has been installed. */
  readonly isBootstrapped: boolean;
  /** The last backup that was recorded without a kind, as all are below feature level 19. */
  readonly lastBackup: ValueOf<typeof lastBackupCodec> | undefined;
  /** The last backup of each kind. */
  readonly backups: PersistentMap<ValueOf<typeof backupRecordCodec>>;
};

export const authSlot: Slot<AuthState, 'auth'> = {
  name: 'auth',
  create: () => ({
    users: PersistentMap.empty(),
    roles: PersistentMap.empty(),
    tokens: PersistentMap.empty(),
    tokenUses: PersistentMap.empty(),
    passwords: PersistentMap.empty(),
    certificates: PersistentMap.empty(),
    invitations: PersistentMap.empty(),
    leaseOwners: PersistentMap.empty(),
    audit: PersistentMap.empty(),
    revision: 0,
    isBootstrapped: false,
    lastBackup: undefined,
    backups: PersistentMap.empty(),
  }),
};

export const getAuthState = (states: States): AuthState => getState(states, authSlot);

/** The `cost` of a change of rights, which checks the users and their tokens. */
export function estimateRightsChange(_: unknown, states: States): number {
  const { users, tokens } = getAuthState(states);
  return users.size + tokens.size;
}

export const updateAuth = (draft: Draft, changes: Partial<AuthState>): void =>
  draft.set(authSlot, { ...draft.get(authSlot), ...changes });

export const isAuthOperation = ({ op }: { readonly op: string }): boolean => op.startsWith('auth.');

export const isSerialRevoked = (states: States, serial: string): boolean =>
  getAuthState(states).certificates.get(serial)?.isRevoked ?? false;

export const isTokenValid = ({ revokedAtMs, expiresAtMs }: TokenRecord, wallMs: number): boolean =>
  revokedAtMs === undefined && (expiresAtMs === undefined || wallMs < expiresAtMs);

/** Returns the grants of all of a user's roles. */
export const listGrants = ({ roles }: AuthState, user: User): readonly Grant[] =>
  user.roles.flatMap(name => builtInRoles.get(name) ?? roles.get(name)?.grants ?? []);

export const listValues = <Value extends object>(map: PersistentMap<Value>): Value[] =>
  Array.from(map.entries(), ([, value]) => value);
