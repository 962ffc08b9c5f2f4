import { dayMs } from '../../../common/units.ts';
import { expiryWarningDays } from '../../../security/expiry.ts';
import type { MemberView } from '../member-view.ts';
import {
  type Check,
  error,
  type Finding,
  formatGroups,
  groupServers,
  listOutliers,
  noDataResult,
  warning,
} from './finding.ts';

type Certificate = {
  readonly name: string;
  readonly servers: readonly string[];
  readonly expiresAtMs: number;
  readonly remedy: string;
};

/** Checks the security modes, and that certificates are valid and trusted by all servers. */
export const checkCertificates: Check = ({ members }, { observer, certificate }) => {
  const reachable = members.filter(member => member.reachable);
  if (reachable.length === 0) return noDataResult();
  const certificates = listCertificates(reachable);
  if (certificate !== undefined) {
    const name = `the certificate of ${observer}`;
    const remedy = 'Renew it with "gossip-raft tls issue".';
    certificates.push({ name, servers: [], expiresAtMs: certificate.expiresAtMs, remedy });
  }
  const findings = [
    ...checkModes(reachable),
    ...certificates.flatMap(checkExpiry),
    ...reachable.flatMap(member => checkTrust(member, reachable)),
  ];
  if (certificates.length === 0) return { findings, summary: 'security is off', isSkipped: true };
  const expiresAtMs = Math.min(...certificates.map(({ expiresAtMs }) => expiresAtMs));
  return { findings, summary: `the first expires on ${formatDate(expiresAtMs)}` };
};

const formatDate = (wallMs: number): string => new Date(wallMs).toISOString().slice(0, 10);

function listCertificates(members: readonly MemberView[]): Certificate[] {
  const authorities = new Map(
    members
      .flatMap(({ security }) => security?.authorities ?? [])
      .map(authority => [authority.fingerprint, authority]),
  );
  return [
    ...members.flatMap(({ id, security }) =>
      security?.certificate
        ? {
            name: `the certificate of ${id}`,
            servers: [id],
            expiresAtMs: security.certificate.expiresAtMs,
            remedy: formatReissueRemedy(id),
          }
        : [],
    ),
    ...[...authorities.values()].map(({ subject, expiresAtMs }) => ({
      name: `the CA "${subject}"`,
      servers: [],
      expiresAtMs,
      remedy: 'Replace it with "gossip-raft tls rotate-ca".',
    })),
  ];
}

const formatReissueRemedy = (id: string): string =>
  `Run "gossip-raft tls issue server ${id}" and copy the new files to ${id}. No restart is needed.`;

function checkExpiry({ name, servers, expiresAtMs, remedy }: Certificate): Finding[] {
  const leftMs = expiresAtMs - Date.now();
  const date = formatDate(expiresAtMs);
  if (leftMs <= 0)
    return [error('certificateExpired', servers, `${name} expired on ${date}`, remedy)];
  if (leftMs > expiryWarningDays * dayMs) return [];
  return [warning('certificateExpiring', servers, `${name} expires on ${date}`, remedy)];
}

function checkModes(members: readonly MemberView[]): Finding[] {
  const modes = groupServers(members.map(({ id, security }) => [id, security?.mode || 'off']));
  const remedy = 'Finish securing the cluster; "gossip-raft security status" shows the next step.';
  if (modes.size > 1) {
    const cause = `the security modes differ: ${formatGroups(modes)}`;
    return [warning('securityModeMismatch', listOutliers(modes), cause, remedy)];
  }
  const [mode] = modes.keys();
  if (mode === 'off' || mode === 'require') return [];
  const cause = `the security mode is "${mode}", which still admits callers without a token`;
  return [warning('securityIncomplete', [], cause, remedy)];
}

function checkTrust({ id, security }: MemberView, members: readonly MemberView[]): Finding[] {
  if (!security?.certificate) return [];
  if (security.isRevoked) {
    const cause = `the certificate of ${id} is revoked`;
    return [error('certificateRevoked', [id], cause, formatReissueRemedy(id))];
  }
  const distrusting = members
    .filter(({ security: peer }) => peer?.certificate)
    .filter(
      ({ security: peer }) =>
        !peer?.authorities.some(({ fingerprint }) => fingerprint === security.rootFingerprint),
    )
    .map(peer => peer.id);
  if (distrusting.length === 0) return [];
  const cause = `the CA of the certificate of ${id} is not trusted by ${distrusting.join(', ')}`;
  const remedy = 'Copy the current ca.pem to every server.';
  return [error('certificateUntrusted', [id, ...distrusting], cause, remedy)];
}
