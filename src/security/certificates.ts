import { createHash, createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { StartupError } from '../common/errors/startup-error.ts';
import { type Identity, parseIdentity } from './identity.ts';

/** A certificate chain (leaf first) and its private key, both in PEM format. */
export type KeyPair = { readonly cert: string; readonly key: string };

export type CertificateInfo = {
  readonly identity: Identity | undefined;
  /** Lower-case hexadecimal. */
  readonly serial: string;
  readonly subject: string;
  /** SHA-256 of the DER encoding, in lower-case hexadecimal. */
  readonly fingerprint: string;
  readonly validFromMs: number;
  readonly expiresAtMs: number;
};

/** New certificates are valid from this long before they are issued, to tolerate clock skew. */
export const backdateMs = 24 * 60 * 60 * 1000;

export const describeCertificate = (certificate: X509Certificate): CertificateInfo => ({
  identity: parseIdentity(certificate.subjectAltName),
  serial: certificate.serialNumber.toLowerCase(),
  subject: formatName(certificate.subject),
  fingerprint: createHash('sha256').update(certificate.raw).digest('hex'),
  validFromMs: Date.parse(certificate.validFrom),
  expiresAtMs: Date.parse(certificate.validTo),
});

/** Formats a distinguished name on one line. Node.js reports an empty name as undefined. */
export const formatName = (name: string | undefined): string => name?.replaceAll('\n', ', ') ?? '';

/** Parses a PEM bundle. Throws a StartupError that names `label` if it is empty or corrupt. */
export function parseCertificates(
  pem: string,
  label: string,
): [X509Certificate, ...X509Certificate[]] {
  const header = '-----BEGIN CERTIFICATE-----';
  const [, ...pemBlocks] = pem.split(header);
  const [first, ...rest] = pemBlocks.map((block, index) => {
    try {
      return new X509Certificate(header + block);
    } catch (cause) {
      throw new StartupError(`${label}: certificate ${index + 1} is corrupt`, { cause });
    }
  });
  if (first === undefined) {
    throw new StartupError(`${label} contains no certificate; expected PEM ("${header}")`);
  }
  return [first, ...rest];
}

export const formatCertificates = (certificates: readonly X509Certificate[]): string =>
  [...new Set(certificates.map(certificate => certificate.toString()))].join('');

/** Parses a PKCS#1, SEC1 or PKCS#8 key. Throws a StartupError that names `label`. */
export function parsePrivateKey(pem: string, label: string): KeyObject {
  if (/BEGIN ENCRYPTED|Proc-Type: 4,ENCRYPTED/.test(pem)) {
    throw new StartupError(`${label} is encrypted; decrypt it with "openssl pkey -in FILE"`);
  }
  try {
    return createPrivateKey(pem);
  } catch (cause) {
    throw new StartupError(`${label} contains no valid private key in PEM format`, { cause });
  }
}

/**
 * Follows signatures from the first certificate of `chain` to a root in `trustedRoots`. Returns the
 * path, root last, or undefined. This is not full path validation, which OpenSSL does in each
 * handshake; it serves to check files and to detect the removal of a CA.
 */
export function findTrustPath(
  chain: readonly X509Certificate[],
  trustedRoots: readonly X509Certificate[],
): X509Certificate[] | undefined {
  // A renewed CA may be listed beside its expired predecessor, so try the latest first.
  const issuers = [...trustedRoots, ...chain.slice(1)].sort(
    (a, b) => Date.parse(b.validTo) - Date.parse(a.validTo),
  );
  const visitedCertificates = new Set<X509Certificate>();
  const findPathToRoot = (certificate: X509Certificate): X509Certificate[] | undefined => {
    if (trustedRoots.includes(certificate) && isSignedBy(certificate, certificate))
      return [certificate];
    visitedCertificates.add(certificate);
    for (const issuer of issuers) {
      const path =
        !visitedCertificates.has(issuer) &&
        isSignedBy(certificate, issuer) &&
        findPathToRoot(issuer);
      if (path) return [certificate, ...path];
    }
    return undefined;
  };
  return chain[0] && findPathToRoot(chain[0]);
}

const isSignedBy = (certificate: X509Certificate, issuer: X509Certificate): boolean =>
  certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);

/** Returns an error message if one of the certificates is outside its validity period. */
export function findValidityError(certificates: readonly X509Certificate[]): string | undefined {
  for (const { subject, validFrom, validTo } of certificates) {
    const name = `the certificate "${formatName(subject)}"`;
    const [from, to] = [new Date(validFrom), new Date(validTo)];
    if (Date.now() > to.getTime()) return `${name} expired on ${to.toISOString()}; renew it`;
    if (Date.now() < from.getTime()) {
      return `${name} is not valid before ${from.toISOString()}; check the clock`;
    }
  }
  return undefined;
}
