import { TreeWeigher } from '../../common/collections/btree-weight.ts';
import { stringBytes, sumBytes } from '../contract/memory-estimate.ts';
import type { AuditRecord, AuthState, InvitationRecord, Role } from './state.ts';

const recordBytes = 160;
const userBytes = 1000;
const tokenBytes = 500;
const certificateBytes = 450;

const roleWeigher = new TreeWeigher<Role>(
  ({ grants }) => recordBytes + sumBytes(grants, ({ prefix }) => 64 + stringBytes(prefix)),
);
const invitationWeigher = new TreeWeigher<InvitationRecord>(
  ({ sealed }) => 2 * recordBytes + sealed.length,
);
const auditWeigher = new TreeWeigher<AuditRecord>(
  ({ author, action }) => recordBytes + stringBytes(author) + stringBytes(action),
);

export function authMemoryBytes(state: AuthState): number {
  // Fast path for a cluster without security.
  if (state.revision === 0) return 0;
  return (
    state.users.size * userBytes +
    state.tokens.size * tokenBytes +
    state.certificates.size * certificateBytes +
    state.leaseOwners.size * recordBytes +
    state.roles.weigh(roleWeigher) +
    state.invitations.weigh(invitationWeigher) +
    state.audit.weigh(auditWeigher)
  );
}
