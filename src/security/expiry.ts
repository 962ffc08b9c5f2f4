import type { CertificateInfo } from './certificates.ts';
import type { CredentialStore } from './credential-store.ts';

const dayMs = 86_400_000;
const warningDays = 90;

type CertificateExpiry = Pick<CertificateInfo, 'subject' | 'expiresAtMs'>;

/** Returns a warning for each certificate that expires within 90 days. */
export function listExpiryWarnings(
  own: CertificateExpiry | undefined,
  authorities: readonly CertificateExpiry[],
  nowMs = Date.now(),
): string[] {
  const check = (
    kind: string,
    { subject, expiresAtMs }: CertificateExpiry,
    command: string,
  ): string[] => {
    if (expiresAtMs - nowMs > warningDays * dayMs) return [];
    const verb = expiresAtMs < nowMs ? 'expired' : 'expires';
    const date = new Date(expiresAtMs).toISOString();
    return [`the ${kind} "${subject}" ${verb} on ${date}; run "gossip-raft tls ${command}"`];
  };
  return [
    ...(own === undefined ? [] : check('certificate', own, 'issue')),
    ...authorities.flatMap(authority => check('CA', authority, 'rotate-ca')),
  ];
}

/** Warns now, after each reload and once a day. Returns a function that stops the warnings. */
export function monitorExpiry(store: CredentialStore, warn: (message: string) => void): () => void {
  const check = (): void => {
    const { tls } = store.current;
    for (const warning of listExpiryWarnings(tls?.own, tls?.authorities ?? [])) warn(warning);
  };
  const timer = setInterval(check, dayMs).unref();
  const unsubscribe = store.onChange(check);
  check();
  return () => {
    clearInterval(timer);
    unsubscribe();
  };
}
