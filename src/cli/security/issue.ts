import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { ClusterConfiguration } from '../../config/cluster-configuration.ts';
import { describeCertificate, parseCertificates } from '../../security/certificates.ts';
import { readCaBundle } from '../../security/credentials.ts';
import {
  formatIdentity,
  type Identity,
  isSharedIdentity,
  listAltNames,
} from '../../security/identity.ts';
import { CertificateAuthority } from '../../security/issuing/certificate-authority.ts';
import { toKeyPairFiles, writeFiles } from '../../security/issuing/write-files.ts';
import { readRevocations } from '../../security/revocation-file.ts';
import { caFile, caKeyFile, identityFiles, readPem } from '../../security/tls-files.ts';
import { type LossOptions, requireAcceptance } from '../support/accept-loss.ts';
import { print, printNotice } from '../support/print.ts';
import { loadSecuredConfiguration } from './configuration-file.ts';
import { readLocalChain } from './local-certificates.ts';
import { assertValidName } from './server-argument.ts';

type IssueOptions = LossOptions & {
  readonly config: string;
  readonly host?: readonly string[];
  readonly days?: number;
  readonly out?: string;
  readonly caKey?: string;
};

/** `gossip-raft tls issue`. Without `--host`, a renewal keeps the hosts of the old certificate. */
export async function issueCertificate(identity: Identity, options: IssueOptions): Promise<void> {
  if (!isSharedIdentity(identity)) assertValidName(identity.name);
  if (identity.kind === 'user' && options.host !== undefined) {
    throw new StartupError('a user certificate has no hosts; omit --host');
  }
  const configuration = loadSecuredConfiguration(options.config);
  const { tls } = configuration.security;
  const directory = resolve(options.out ?? tls);
  requireAcceptance([describeOtherAuthority(directory, tls)], options);
  const authority = await loadAuthority(tls, options.caKey);
  const hosts = [
    ...listConfiguredHosts(configuration, identity),
    ...(options.host ?? readCertificateHosts(directory, identity)),
  ];
  const keyPair = await authority.issue(identity, { hosts, days: options.days });
  const files = toKeyPairFiles(directory, identity, keyPair);
  if (directory !== tls) files.unshift({ path: caFile(directory), content: readPem(caFile(tls)) });
  const notice = describePredecessor(directory, tls, identity);
  writeFiles(files);
  const expiry = new Date(parseCertificates(keyPair.cert, 'the certificate')[0].validTo);
  print(
    `issued a certificate for ${formatIdentity(identity)}, valid until ${expiry.toISOString()}`,
  );
  for (const { path } of files) print(`  ${path}`);
  if (notice !== undefined) printNotice(notice);
}

/** The directory may be that of another cluster, whose servers would then distrust each other. */
function describeOtherAuthority(directory: string, tls: string): string | undefined {
  if (directory === tls || !existsSync(caFile(directory))) return undefined;
  const own = readCaBundle(tls).map(({ fingerprint256 }) => fingerprint256);
  if (readCaBundle(directory).some(({ fingerprint256 }) => own.includes(fingerprint256)))
    return undefined;
  return `this replaces ${caFile(directory)}, which belongs to another CA`;
}

/** Describes the certificate that a renewal overwrites, whose serial number is then lost. */
function describePredecessor(
  directory: string,
  tls: string,
  identity: Identity,
): string | undefined {
  const chain = readLocalChain(directory, identity);
  if (chain === undefined) return undefined;
  const { serial, expiresAtMs } = describeCertificate(chain[0]);
  if (readRevocations(tls).some(revocation => revocation.serial === serial))
    return `the previous certificate is revoked; the new one admits ${formatIdentity(identity)} again`;
  if (expiresAtMs < Date.now()) return undefined;
  return `this does not revoke the previous certificate; to do so, run "gossip-raft tls revoke ${serial}"`;
}

/** Loads the CA private key and finds the matching certificate in the directory's `ca.pem`. */
export function loadAuthority(
  directory: string,
  key = caKeyFile(directory),
): Promise<CertificateAuthority> {
  const cert = caFile(directory);
  const keyPem = readPem(key, 'run this where the CA key is kept, or pass --ca-key FILE');
  return CertificateAuthority.load(readPem(cert), keyPem, { cert, key });
}

/**
 * Returns the hosts that a certificate must cover: `allowedHosts`, plus the server's own host or,
 * for a gateway or a shared certificate, the hosts of all servers.
 */
export function listConfiguredHosts(
  { nodes, allowedHosts }: ClusterConfiguration,
  identity: Identity,
): string[] {
  const coversAll = identity.kind === 'gateway' || isSharedIdentity(identity);
  const servers = Object.entries(nodes).filter(([id]) => coversAll || id === identity.name);
  return [...servers.map(([, { host }]) => host), ...allowedHosts];
}

/** The hosts in the identity's existing certificate, if it has one. */
export function readCertificateHosts(directory: string, identity: Identity): string[] {
  const { cert } = identityFiles(directory, identity);
  if (!existsSync(cert)) return [];
  const [{ subjectAltName }] = parseCertificates(readPem(cert), cert);
  return [...listAltNames(subjectAltName, 'DNS'), ...listAltNames(subjectAltName, 'IP Address')];
}
