import { dayMs } from '../../common/units.ts';
import { type CertificateInfo, describeCertificate } from '../../security/certificates.ts';
import { formatIdentity } from '../../security/identity.ts';
import { toKeyPairFiles, writeFiles } from '../../security/issuing/write-files.ts';
import { readRevocations } from '../../security/revocation-file.ts';
import { listLocalIdentities, readLocalChain } from './local-certificates.ts';

/** The lifetime of the certificates of `dev --secure`. */
export const localValidityDays = 365;
/** Safari refuses a server certificate with a longer lifetime, even from a CA that the user trusts. */
const validityMaxMs = 825 * dayMs;
/** A renewal comes before the last quarter of the lifetime, in which servers warn. */
const renewalShare = 1 / 3;

/**
 * Reissues the server and gateway certificates in the TLS directory of `dev --secure` that last too
 * long or expire soon. The CA stays, so browsers keep their trust, and running processes reload the
 * files. A revoked certificate stays revoked.
 */
export async function renewLocalCertificates(
  directory: string,
  log: (message: string) => void,
): Promise<void> {
  const revokedSerials = readRevocations(directory).map(({ serial }) => serial);
  for (const identity of listLocalIdentities(directory)) {
    const chain = identity.kind === 'user' ? undefined : readLocalChain(directory, identity);
    const certificate = chain && describeCertificate(chain[0]);
    if (!certificate || !isDue(certificate) || revokedSerials.includes(certificate.serial))
      continue;
    // The issuing code takes 0.4 s to load.
    const { loadAuthority, readCertificateHosts } = await import('./issue.ts');
    const options = { hosts: readCertificateHosts(directory, identity), days: localValidityDays };
    const keyPair = await (await loadAuthority(directory)).issue(identity, options);
    writeFiles(toKeyPairFiles(directory, identity, keyPair));
    log(`renewed the certificate of ${formatIdentity(identity)}`);
  }
}

function isDue({ validFromMs, expiresAtMs }: CertificateInfo): boolean {
  const [lifetimeMs, leftMs] = [expiresAtMs - validFromMs, expiresAtMs - Date.now()];
  // More than the lifetime is left if the clock was ahead when the certificate was issued.
  return lifetimeMs > validityMaxMs || leftMs < lifetimeMs * renewalShare || leftMs > lifetimeMs;
}
