import { StartupError } from '../common/errors/startup-error.ts';
import {
  describeCertificate,
  findTrustPath,
  formatName,
  parseCertificates,
} from './certificates.ts';
import { formatIdentity } from './identity.ts';
import type { Revocation } from './revocation-file.ts';

const nameMaxLength = 80;
const fingerprintLength = 64;
/** A serial number has at most 20 bytes (RFC 5280, 4.1.2.2). */
const serialMaxLength = 40;

/**
 * Normalizes a serial number or SHA-256 fingerprint, as this program or OpenSSL prints it. Returns
 * undefined for any other text.
 */
export function parseCertificateId(text: string): string | undefined {
  const digits = text
    .trim()
    .toLowerCase()
    .replace(/^(serial=|sha256 fingerprint=|0x)/, '')
    .replaceAll(':', '');
  if (!/^[0-9a-f]+$/.test(digits)) return undefined;
  if (digits.length === fingerprintLength) return digits;
  const serial = digits.replace(/^0+(?=.)/, '');
  if (serial.length > serialMaxLength) return undefined;
  return serial.length % 2 === 0 ? serial : `0${serial}`;
}

/** Parses a serial number, a fingerprint or a certificate. Throws a StartupError otherwise. */
export function parseRevocationTarget(text: string, trustedCas: string | undefined) {
  const id = parseCertificateId(text);
  if (id !== undefined) return { id };
  const { serial, ...details } = readRevocable(text, 'the certificate', trustedCas);
  return { id: serial, ...details };
}

/**
 * Reads the first certificate of a PEM chain for revocation. Throws a StartupError that names `label`
 * if it is a CA or, given the trusted CAs, belongs to another cluster.
 */
export function readRevocable(
  pem: string,
  label: string,
  trustedCas: string | undefined,
): Revocation {
  const chain = parseCertificates(pem, label);
  const [leaf] = chain;
  if (leaf.ca) {
    throw new StartupError(`${label} is a CA; replace it with "gossip-raft tls rotate-ca"`);
  }
  if (trustedCas && findTrustPath(chain, parseCertificates(trustedCas, 'the CA')) === undefined) {
    throw new StartupError(
      `${label} is not valid in this cluster: its issuer "${formatName(leaf.issuer)}" is not trusted`,
    );
  }
  const { serial, identity, subject, expiresAtMs } = describeCertificate(leaf);
  const holder =
    identity && (identity.kind === 'server' ? identity.name : formatIdentity(identity));
  return {
    serial,
    name: (holder ?? `"${subject}"`).slice(0, nameMaxLength).toWellFormed(),
    expiresAtMs,
  };
}
