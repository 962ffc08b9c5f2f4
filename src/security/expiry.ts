import { dayMs } from '../common/units.ts';
import type { CertificateInfo } from './certificates.ts';
import type { CredentialStore } from './credential-store.ts';

export const expiryWarningDays = 90;

type CertificateExpiry = Pick<CertificateInfo, 'subject' | 'expiresAtMs'>;

/** Returns a warning for each certificate that expires within 90 days. */
export function listExpiryWarnings(
  ownCertificate: CertificateExpiry | undefined,
  authorities: readonly CertificateExpiry[],
  nowMs = Date.now(),
): string[] {
  const checkExpiry = (
    kind: string,
    { subject, expiresAtMs }: CertificateExpiry,
    command: string,
  ): string[] => {
    if (expiresAtMs - nowMs > expiryWarningDays * dayMs) return [];
    const verb = expiresAtMs < nowMs ? 'expired' : 'expires';
    const date = new Date(expiresAtMs).toISOString();
    return [`the ${kind} "${subject}" ${verb} on ${date}; run "gossip-raft tls ${command}"`];
  };
  return [
    ...(ownCertificate === undefined ? [] : checkExpiry('certificate', ownCertificate, 'issue')),
    ...authorities.flatMap(authority => checkExpiry('CA', authority, 'rotate-ca')),
  ];
}

/** Warns now, after each reload and once a day. Returns a function that stops the warnings. */
export function monitorExpiry(store: CredentialStore, warn: (message: string) => void): () => void {
  const warnIfExpiring = (): void => {
    const { tls } = store.current;
    for (const warning of listExpiryWarnings(tls?.own, tls?.authorities ?? [])) warn(warning);
  };
  const timer = setInterval(warnIfExpiring, dayMs).unref();
  const unsubscribe = store.onChange(warnIfExpiring);
  warnIfExpiring();
  return () => {
    clearInterval(timer);
    unsubscribe();
  };
}
