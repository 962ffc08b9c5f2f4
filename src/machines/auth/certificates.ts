import { featureLevels } from '../../common/feature-levels.ts';
import { quoteToken } from '../../common/tokenize.ts';
import type { Draft } from '../contract/draft.ts';
import { operation } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { remedyWithReserve } from '../contract/when-full.ts';
import { requireAtMost } from './invariants.ts';
import { needsAdminOrServer } from './permissions.ts';
import {
  authLimits,
  authSlot,
  type CertificateRecord,
  certificateFields,
  certificateMemberCodec,
  getAuthState,
  isSerialRevoked,
  listValues,
  updateAuth,
} from './state.ts';

/** Whether the certificate is that of an invitation, and no member has presented it yet. */
export const isInvitedCertificate = ({ member, isRevoked }: CertificateRecord): boolean =>
  member === undefined && !isRevoked;

/** Records a member's certificate, so that it can be revoked while the member is unreachable. */
export const registerCertificate = operation({
  code: 11,
  since: featureLevels.auth,
  input: { ...certificateFields, member: certificateMemberCodec },
  output: {},
  permission: needsAdminOrServer,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: (_, states) => getAuthState(states).certificates.size,
  apply: (draft, { serial, name, expiresAtMs, member }) => {
    if (isSerialRevoked(draft.states, serial)) return {};
    saveCertificate(draft, { serial, name, expiresAtMs, member, isRevoked: false });
    return {};
  },
  text: ({ serial, name }) => `AUTH REGISTER_CERTIFICATE ${quoteToken(serial)} ${quoteToken(name)}`,
});

export const revokeCertificate = operation({
  code: 12,
  since: featureLevels.auth,
  input: certificateFields,
  output: {},
  permission: needsAdminOrServer,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: (_, states) => getAuthState(states).certificates.size,
  apply: (draft, { serial, name, expiresAtMs }) => {
    saveCertificate(draft, { serial, name, expiresAtMs, member: undefined, isRevoked: true });
    return {};
  },
  text: ({ serial, name }) => `AUTH REVOKE_CERTIFICATE ${quoteToken(serial)} ${quoteToken(name)}`,
});

/**
 * Stores a certificate record. Expired records are dropped only when the table is full, because the
 * leader's clock may be wrong.
 */
function saveCertificate(draft: Draft, certificate: CertificateRecord): void {
  let certificates = draft.get(authSlot).certificates.with(certificate.serial, certificate);
  if (certificates.size > authLimits.certificates) {
    const expiredCertificates = listValues(certificates).filter(
      other => other.expiresAtMs < draft.at.wallMs,
    );
    certificates = certificates.withoutAll(expiredCertificates.map(({ serial }) => serial));
  }
  // A full table must not keep a leaked certificate valid.
  const isExempt = certificate.isRevoked && draft.level >= featureLevels.maintenanceRemedies;
  const countMax = isExempt ? authLimits.revokedCertificates : authLimits.certificates;
  requireAtMost(draft, certificates.size, countMax, 'unexpired certificates');
  updateAuth(draft, { certificates });
}
