import type { X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { createSecureContext } from 'node:tls';
import { StartupError } from '../common/errors/startup-error.ts';
import type { SecurityMode, SecuritySettings } from '../config/security-settings.ts';
import {
  type CertificateInfo,
  describeCertificate,
  findTrustPath,
  findValidityError,
  formatCertificates,
  formatName,
  type KeyPair,
  parseCertificates,
  parsePrivateKey,
} from './certificates.ts';
import { type ExpectedIdentity, findIdentityError } from './identity.ts';
import { caFile, findKeyPairFiles, type KeyPairFiles, readPem } from './tls-files.ts';
import { formatTokenDigest, parseToken } from './token.ts';

export type Credentials = {
  readonly mode: SecurityMode;
  readonly adminTokenHash: string | undefined;
  /**
   * Undefined in mode `off`, and after a switch from `off` to `require` until the files are valid.
   * Stays the same object until the files change.
   */
  readonly tls: TlsMaterial | undefined;
};

export type TlsMaterial = {
  /** PEM bundle of the trusted CAs. */
  readonly ca: string;
  readonly authorities: readonly CertificateInfo[];
  readonly own: OwnCertificate | undefined;
  /** The certificate and key configured in `security.https`. */
  readonly https: HttpsCertificate | undefined;
};

export type HttpsCertificate = KeyPair & { readonly chain: readonly CertificateInfo[] };

/**
 * TLS settings with which every handshake fails. `ca` is a placeholder, because an empty value
 * would make Node.js trust the public root CAs.
 */
const emptyTrustStore: TlsMaterial = {
  ca: 'none',
  authorities: [],
  own: undefined,
  https: undefined,
};

/**
 * Returns the CAs and certificate for outgoing connections. Always defined in mode `require`, so
 * that invalid TLS files never cause a fallback to plaintext.
 */
export const getDialMaterial = ({ mode, tls }: Credentials): TlsMaterial | undefined =>
  tls ?? (mode === 'require' ? emptyTrustStore : undefined);

export type OwnCertificate = KeyPair &
  CertificateInfo & {
    readonly rootFingerprint: string;
    /** The CAs from its issuer up to the root. */
    readonly issuers: readonly CertificateInfo[];
  };

export type MaterialOptions = {
  /** Identity whose certificate and key to load. By default only the CAs are loaded. */
  readonly identity?: ExpectedIdentity | undefined;
  /** PEM bundle to trust instead of `ca.pem`. Without a `security` section it implies `require`. */
  readonly ca?: string | undefined;
};

/**
 * Reads and validates the files in the TLS directory. Throws a StartupError that names the file and
 * the cause.
 */
export function loadTlsMaterial(
  { tls: directory }: SecuritySettings,
  { identity, ca }: MaterialOptions,
): TlsMaterial {
  const trustedRoots = ca === undefined ? readCaBundle(directory) : parseCertificates(ca, 'the CA');
  return {
    ca: formatCertificates(trustedRoots),
    authorities: trustedRoots.map(describeCertificate),
    own: identity && loadOwnCertificate(directory, identity, trustedRoots),
    https: undefined,
  };
}

/**
 * Reads the files of `security.https`. Throws a StartupError if they cannot be served. A certificate
 * outside its validity period can be, so that is returned as `validityError`.
 */
export function loadHttpsCertificate(files: KeyPairFiles): {
  readonly https: HttpsCertificate;
  readonly validityError: string | undefined;
} {
  const { pair, chain } = loadKeyPair(files, 'check security.https');
  const error = findValidityError([chain[0]]);
  return {
    https: { ...pair, chain: chain.map(describeCertificate) },
    validityError: error && `${files.cert}: ${error}`,
  };
}

/** Whether the section was set up for security. `{"mode": "off"}` alone was not. */
export const hasCredentials = (
  settings: SecuritySettings | undefined,
): settings is SecuritySettings =>
  settings !== undefined &&
  (settings.mode !== 'off' ||
    (settings.adminTokenHash ?? settings.adminTokenFile) !== undefined ||
    existsSync(caFile(settings.tls)));

/** Returns the digest of the first admin token. Throws a StartupError if its file is unusable. */
export function loadAdminTokenHash(settings: SecuritySettings): string | undefined {
  const { mode, adminTokenHash, adminTokenFile } = settings;
  if (mode === 'off' || adminTokenFile === undefined) return adminTokenHash;
  const digest = parseToken(readPem(adminTokenFile, 'check security.adminTokenFile').trim());
  if (digest !== undefined) return formatTokenDigest(digest);
  throw new StartupError(
    `${adminTokenFile} contains no token; expected the admin.token that "gossip-raft init" writes, in UTF-8`,
  );
}

export function readCaBundle(directory: string): X509Certificate[] {
  const advice = 'copy it from the machine where the cluster was initialized';
  return parseCertificates(readPem(caFile(directory), advice), caFile(directory));
}

/** The extended key usages serverAuth and clientAuth (RFC 5280, 4.2.1.12). */
const mutualTlsUsages = ['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2'];

function loadOwnCertificate(
  directory: string,
  identity: ExpectedIdentity,
  trustedRoots: readonly X509Certificate[],
): OwnCertificate {
  const files = findKeyPairFiles(directory, identity);
  const command = `gossip-raft tls issue ${identity.kind} ${identity.name ?? 'NAME'}`;
  const { pair, chain } = loadKeyPair(files, `create it with "${command}"`);
  const [leaf] = chain;
  const trustPath = findTrustPath(chain, trustedRoots) ?? [];
  const root = trustPath.at(-1);
  if (root === undefined) {
    throw new StartupError(
      `${files.cert}: the certificate is not signed by a trusted CA: its issuer ` +
        `"${formatName(leaf.issuer)}" does not lead to a root in ${caFile(directory)}`,
    );
  }
  const info = describeCertificate(leaf);
  const error = findValidityError(trustPath) ?? findIdentityError(info.identity, identity);
  if (error !== undefined) throw new StartupError(`${files.cert}: ${error}`);
  const { keyUsage = mutualTlsUsages } = leaf;
  if (identity.kind !== 'user' && !mutualTlsUsages.every(usage => keyUsage.includes(usage))) {
    throw new StartupError(`${files.cert}: expected the key usages serverAuth and clientAuth`);
  }
  const issuers = trustPath.slice(1).map(describeCertificate);
  return { ...pair, ...info, issuers, rootFingerprint: describeCertificate(root).fingerprint };
}

function loadKeyPair(files: KeyPairFiles, advice: string) {
  const chain = parseCertificates(readPem(files.cert, advice), files.cert);
  const pair = { cert: formatCertificates(chain), key: readPem(files.key, advice) };
  if (!chain[0].checkPrivateKey(parsePrivateKey(pair.key, files.key))) {
    throw new StartupError(`${files.key} is not the key of ${files.cert}; copy both files again`);
  }
  try {
    createSecureContext(pair);
  } catch (cause) {
    throw new StartupError(`${files.cert} is unusable: ${(cause as Error).message}`, { cause });
  }
  return { pair, chain };
}
