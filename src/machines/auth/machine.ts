import { count, flag } from '../../common/codec/codecs.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { changeFeed, derived, machine, persisted, persistedMap } from '../contract/machine.ts';
import { needs } from '../contract/permission.ts';
import { leaseKey } from '../leases/lease-table.ts';
import { auditKey, recordAuditAction, recordRestore } from './audit.ts';
import { registerCertificate, revokeCertificate } from './certificates.ts';
import { addRole, purgeRole, setKeyAccess } from './etcd-roles.ts';
import { createInvitation, invitationExpiry, removeInvitation } from './invitations.ts';
import { recordBackup, recordBackupKind } from './last-backup.ts';
import { authMemoryBytes } from './memory.ts';
import { setPassword } from './passwords.ts';
import { authQueries } from './queries.ts';
import { changeRole, putRole, removeRole } from './roles.ts';
import {
  type AuthState,
  auditRecordCodec,
  authSlot,
  backupRecordCodec,
  certificateCodec,
  invitationCodec,
  lastBackupCodec,
  leaseOwnerCodec,
  listValues,
  passwordCodec,
  roleCodec,
  tokenCodec,
  tokenUseCodec,
  updateAuth,
  userCodec,
} from './state.ts';
import {
  bootstrapAdminToken,
  createToken,
  recordTokenUse,
  recoverAdminToken,
  revokeToken,
} from './tokens.ts';
import { addUser, changeUser, removeUser } from './users.ts';

/** The access control state machine: users, roles, tokens, certificates and the audit trail. */
export const auth = machine(authSlot, {
  code: 7,
  since: featureLevels.auth,
  operations: {
    addUser,
    changeUser,
    removeUser,
    putRole,
    changeRole,
    removeRole,
    createToken,
    revokeToken,
    bootstrap: bootstrapAdminToken,
    recover: recoverAdminToken,
    registerCertificate,
    revokeCertificate,
    invite: createInvitation,
    removeInvitation,
    record: recordAuditAction,
    recordTokenUse,
    recordBackup,
    recordBackupKind,
    setPassword,
    addRole,
    setKeyAccess,
    purgeRole,
  },
  conditions: {},
  queries: authQueries,
  timerRule: invitationExpiry,
  leasesEnded: (draft, leases) => {
    const { leaseOwners } = draft.get(authSlot);
    if (leaseOwners.size === 0) return;
    updateAuth(draft, { leaseOwners: leaseOwners.withoutAll(leases.map(leaseKey)) });
  },
  parts: {
    users: persistedMap(userCodec, ({ name }) => name),
    roles: persistedMap(roleCodec, ({ name }) => name),
    tokens: persistedMap(tokenCodec, ({ id }) => id),
    certificates: persistedMap(certificateCodec, ({ serial }) => serial),
    invitations: persistedMap(invitationCodec, ({ name }) => name),
    leaseOwners: persistedMap(leaseOwnerCodec, ({ lease }) => leaseKey(lease)),
    audit: persistedMap(auditRecordCodec, ({ number }) => auditKey(number)),
    tokenUses: persistedMap(tokenUseCodec, ({ id }) => id),
    revision: derived(({ audit }: AuthState) => listValues(audit).at(-1)?.number ?? 0),
    isBootstrapped: persisted({
      row: flag,
      capture: (isBootstrapped: boolean) => (isBootstrapped ? [true] : []),
      restore: rows => rows.includes(true),
    }),
    lastBackup: persisted({
      row: lastBackupCodec,
      capture: (lastBackup: AuthState['lastBackup']) => (lastBackup ? [lastBackup] : []),
      restore: rows => rows[0],
    }),
    passwords: persistedMap(passwordCodec, ({ user }) => user),
    backups: persistedMap(backupRecordCodec, ({ kind }) => kind),
  },
  /** Watchers receive only the new revision number, and then query the state they need. */
  changes: changeFeed({
    input: {},
    output: { revision: count() },
    permission: needs.authenticated,
    cursor: ({ revision }: AuthState) => revision,
    after: ({ revision }: AuthState, { cursor }) => ({
      changes: revision > cursor ? [{ revision }] : [],
      through: revision,
    }),
  }),
  afterRestore: withoutInvitations,
  counters: { auditRecord: { last: ({ revision }: AuthState) => revision, jump: recordRestore } },
  countData: ({ users, roles }) => ({ users: users.size, roles: roles.size }),
  memoryBytes: authMemoryBytes,
  metrics: ({ users, roles, tokens }) => ({
    users: users.size,
    roles: roles.size,
    tokens: tokens.size,
  }),
});

/** Invitations hold encrypted private keys, so backups and restored clusters omit them. */
export function withoutInvitations(state: AuthState): AuthState {
  return { ...state, invitations: PersistentMap.empty() };
}
