import { existsSync } from 'node:fs';
import { listServerCertificates } from '../../client/cluster/certificate-inventory.ts';
import { fetchClusterView } from '../../client/cluster/cluster-view.ts';
import type { MemberView } from '../../client/cluster/member-view.ts';
import { type SecurityMode, securityModes } from '../../config/security-settings.ts';
import { describeCertificate, parseCertificates } from '../../security/certificates.ts';
import { hasCredentials } from '../../security/credentials.ts';
import { listExpiryConditions } from '../../security/expiry.ts';
import { nextCaFile, readPem } from '../../security/tls-files.ts';
import type { CertificateSummary__Output as CertificateSummary } from '../../transport/generated/gossipraft/CertificateSummary.ts';
import type { ClientOptions } from '../support/access.ts';
import { printResult } from '../support/print.ts';
import { withClient } from '../support/with-client.ts';
import { assessRollout } from './rollout.ts';

/**
 * `gossip-raft security status`: prints the progress of enabling security or rotating the CA. Exits
 * with code 1 unless the next step is safe.
 */
export const showSecurityStatus = (options: ClientOptions): Promise<void> =>
  withClient(options, async (client, { security }) => {
    const { members, reason } = await fetchClusterView(client);
    const { mode = 'off', tls } = client.credentials?.current ?? {};
    const localSecurity = {
      mode: options.url === undefined ? mode : findWeakestMode(members),
      hasToken: client.options.security?.token !== undefined,
      authorities: tls?.authorities.map(({ fingerprint }) => fingerprint) ?? [],
      nextAuthorities: security && tls ? readFingerprints(nextCaFile(security.tls)) : [],
    };
    const { next, blockers } = assessRollout(localSecurity, members);
    const command =
      hasCredentials(security) && security.mode === 'off' ? 'security mode accept' : next;
    const body = { members: members.map(toMemberBody), next: command ?? null, blockers };
    printResult(options, body, [
      ...members.map(member => formatMember(member).join('\n  ')),
      ...(members.some(({ reachable }) => !reachable) ? [reason] : []),
      formatVerdict(command, blockers),
    ]);
    if (blockers.length > 0) process.exitCode = 1;
  });

/** Without a configuration file, the servers should agree on the weakest mode that one of them has. */
const findWeakestMode = (members: readonly MemberView[]): SecurityMode =>
  securityModes.find(mode =>
    members.some(({ reachable, security }) => reachable && (security?.mode ?? 'off') === mode),
  ) ?? 'off';

const toMemberBody = ({ id, reachable, security }: MemberView) => ({
  id,
  reachable,
  mode: reachable ? (security?.mode ?? 'off') : null,
  certificate: security?.certificate ? toCertificateBody(security.certificate) : null,
  authorities: security?.authorities.map(toCertificateBody) ?? [],
});

const toCertificateBody = (certificate: CertificateSummary) => ({
  subject: certificate.subject,
  serial: certificate.serial,
  fingerprint: certificate.fingerprint,
  expires_at: new Date(certificate.expiresAtMs).toISOString(),
});

function formatVerdict(command: string | undefined, blockers: readonly string[]): string {
  if (blockers.length === 0) {
    return command ? `Ready for "gossip-raft ${command}".` : 'The cluster is secured.';
  }
  const title = command ? `Not ready for "gossip-raft ${command}":` : 'Needs attention:';
  return [title, ...blockers].join('\n  ');
}

const readFingerprints = (file: string): string[] =>
  existsSync(file)
    ? parseCertificates(readPem(file), file).map(
        caCertificate => describeCertificate(caCertificate).fingerprint,
      )
    : [];

function formatMember(member: MemberView): string[] {
  const { id, reachable, security } = member;
  const title = `${id}: ${reachable ? `mode ${security?.mode ?? 'off'}` : 'unreachable'}`;
  if (!security?.certificate) return [title];
  const { certificate, authorities, rootFingerprint } = security;
  return [
    title,
    `certificate ${certificate.serial} from CA ${shortenFingerprint(rootFingerprint)}, ${formatExpiry(certificate)}`,
    ...authorities.map(
      ca => `trusts CA ${shortenFingerprint(ca.fingerprint)} (${ca.subject}), ${formatExpiry(ca)}`,
    ),
    ...security.plaintextConnections.map(host => `plaintext: ${host}, connected`),
    ...security.plaintextCallers.map(caller => `plaintext: ${formatCaller(caller)}`),
    ...security.anonymousCallers.map(caller => `no token: ${formatCaller(caller)}`),
    ...listExpiryConditions({ server: id }, listServerCertificates(member)).map(
      ({ cause, remedy }) => `warning: ${cause}. ${remedy}`,
    ),
  ];
}

const shortenFingerprint = (fingerprint: string): string => fingerprint.slice(0, 12);

const formatExpiry = ({ expiresAtMs }: { expiresAtMs: number }): string =>
  `expires ${new Date(expiresAtMs).toISOString().slice(0, 10)}`;

const formatCaller = ({ host, ageMs }: { host: string; ageMs: number }): string =>
  `${host}, ${Math.round(ageMs / 1000)} s ago`;
