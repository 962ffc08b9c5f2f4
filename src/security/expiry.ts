import type { ConditionReport } from '../common/conditions/condition.ts';
import { dayMs } from '../common/units.ts';
import type { CertificateInfo } from './certificates.ts';
import type { TlsMaterial } from './credentials.ts';

/** A certificate that a process presents or trusts, without its key. */
export type CertificateInUse = Pick<
  CertificateInfo,
  'subject' | 'serial' | 'fingerprint' | 'validFromMs' | 'expiresAtMs'
> & {
  /** `server`, `gateway`, `intermediate`, `ca` or `https`. */
  readonly kind: string;
};

/** A server by name, or a standalone gateway by URL. */
export type CertificateHolder = {
  readonly server?: string | undefined;
  readonly url?: string;
  /** Whether the server is known to use the certificate that all servers share. */
  readonly isShared?: boolean;
};

/**
 * An expiry is reported in this last share of the certificate's lifetime. cert-manager and ACME
 * clients renew when a third is left, so a working renewal never causes a warning.
 */
const noticeShare = 1 / 4;
const noticePeriodMaxMs = 90 * dayMs;
/** A reported expiry lowers health this long in advance. */
export const urgentPeriodMs = 14 * dayMs;

/** Lists a process's certificates: its own with its issuers, the trusted CAs, and the HTTPS chain. */
export function listCertificatesInUse(tls: TlsMaterial | undefined): CertificateInUse[] {
  const { own, authorities = [], https } = tls ?? {};
  const intermediates = own?.issuers.filter(
    ({ fingerprint }) => !authorities.some(authority => authority.fingerprint === fingerprint),
  );
  return [
    ...(own === undefined ? [] : [summarize(own.identity?.kind ?? 'server', own)]),
    ...(intermediates ?? []).map(certificate => summarize('intermediate', certificate)),
    ...authorities.map(certificate => summarize('ca', certificate)),
    ...(https?.chain ?? []).map(certificate => summarize('https', certificate)),
  ];
}

/** Selects the public fields. A process's own certificate object also holds its private key. */
const summarize = (
  kind: string,
  { subject, serial, fingerprint, validFromMs, expiresAtMs }: CertificateInfo,
): CertificateInUse => ({
  kind,
  subject,
  serial,
  fingerprint,
  // The wire format has no negative times, and reserves 0 for an unknown one.
  validFromMs: Math.max(1, validFromMs),
  expiresAtMs,
});

/** Reports each certificate that has expired or soon will. */
export function listExpiryConditions(
  holder: CertificateHolder,
  certificates: readonly CertificateInUse[],
  nowMs = Date.now(),
): ConditionReport[] {
  return certificates.flatMap(certificate => {
    const leftMs = certificate.expiresAtMs - nowMs;
    if (leftMs > getNoticePeriodMs(certificate)) return [];
    const { name, ...details } = describeUse(holder, certificate);
    const date = new Date(certificate.expiresAtMs).toISOString().slice(0, 10);
    return {
      ...details,
      code: leftMs > 0 ? 'certificateExpiring' : 'certificateExpired',
      cause: `${name} ${leftMs > 0 ? 'expires' : 'expired'} on ${date}`,
      isAdvisory: leftMs > urgentPeriodMs,
    };
  });
}

const getNoticePeriodMs = ({ validFromMs, expiresAtMs }: CertificateInUse): number =>
  Math.min(noticePeriodMaxMs, Math.max(0, expiresAtMs - validFromMs) * noticeShare);

export const formatHolder = ({ server, url }: CertificateHolder): string =>
  server ?? `the gateway ${url}`;

export const formatReissueRemedy = (server: string, isShared = false): string =>
  isShared
    ? `Renew the shared certificate through its issuer, or run "gossip-raft tls issue server '*'" and give every server the new files. No restart is needed.`
    : `Run "gossip-raft tls issue server ${server}" and copy the new files to ${server}. No restart is needed.`;

function describeUse(holder: CertificateHolder, { kind, subject }: CertificateInUse) {
  const { server } = holder;
  const servers = server === undefined ? [] : [server];
  if (kind === 'ca' || kind === 'intermediate') {
    const name = `the ${kind === 'ca' ? 'CA' : 'intermediate CA'} "${subject}"`;
    return { name, servers: [], remedy: 'Replace it with "gossip-raft tls rotate-ca".' };
  }
  if (kind === 'https') {
    const name = `the HTTPS certificate "${subject}" of ${formatHolder(holder)}`;
    const remedy = 'Replace the files that security.https names. No restart is needed.';
    return { name, servers, remedy };
  }
  const remedy =
    server === undefined
      ? 'Run "gossip-raft tls issue gateway NAME" and copy the new files to the gateway. No restart is needed.'
      : formatReissueRemedy(server, holder.isShared);
  return { name: `the certificate of ${formatHolder(holder)}`, servers, remedy };
}
