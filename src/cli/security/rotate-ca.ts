import { existsSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { StartupError } from '../../common/errors/startup-error.ts';
import {
  findTrustPath,
  findValidityError,
  formatCertificates,
  parseCertificates,
} from '../../security/certificates.ts';
import { readCaBundle } from '../../security/credentials.ts';
import { formatIdentity, type Identity, parseIdentity } from '../../security/identity.ts';
import { CertificateAuthority } from '../../security/issuing/certificate-authority.ts';
import { type OutputFile, toKeyPairFiles, writeFiles } from '../../security/issuing/write-files.ts';
import { caFile, caKeyFile, identityFiles, nextCaFile, readPem } from '../../security/tls-files.ts';
import { print } from '../support/print.ts';
import { loadSecuredConfiguration, type SecuredConfiguration } from './configuration-file.ts';
import { listConfiguredHosts, readCertificateHosts } from './issue.ts';

type ConfigOptions = { readonly config: string };

/**
 * Path of the new CA's key during a rotation. It replaces `ca.key` only in the `reissue` step,
 * because until then not every machine trusts the new CA.
 */
const nextKeyFile = (directory: string): string => join(directory, 'ca.next.key');

/**
 * `gossip-raft tls rotate-ca start`: adds a new CA to the trusted CAs. The old CA's key is not
 * needed.
 */
export async function startRotation(
  options: ConfigOptions & { readonly caCert?: string },
): Promise<void> {
  const { clusterName, security } = loadSecuredConfiguration(options.config);
  const { tls } = security;
  if (existsSync(nextCaFile(tls))) {
    throw new StartupError(
      `a rotation is in progress (${nextCaFile(tls)} exists); continue with "reissue" or "finish"`,
    );
  }
  const trustedCas = readCaBundle(tls);
  const { chain, key } = await chooseNextCa(clusterName, options.caCert);
  writeFiles([
    ...(key === undefined ? [] : [{ path: nextKeyFile(tls), content: key, isSecret: true }]),
    { path: caFile(tls), content: formatCertificates([...trustedCas, ...chain]) },
    { path: nextCaFile(tls), content: formatCertificates(chain) },
  ]);
  print(`${caFile(tls)} now holds the old and the new CA. Copy it to every machine and client.`);
  printNextStep('reissue');
}

/** `gossip-raft tls rotate-ca reissue`: reissues the certificates, signed by the new CA. */
export async function reissueCertificates(
  options: ConfigOptions & { readonly caKey?: string; readonly days?: number },
): Promise<void> {
  const configuration = loadSecuredConfiguration(options.config);
  const { tls } = configuration.security;
  const key = options.caKey ?? (existsSync(nextKeyFile(tls)) ? nextKeyFile(tls) : caKeyFile(tls));
  const authority = await CertificateAuthority.load(
    readNextCa(tls),
    readPem(key, 'pass the key of the new CA with --ca-key FILE'),
    { cert: nextCaFile(tls), key },
  );
  const identities = listIdentities(configuration);
  const files: OutputFile[] = [];
  for (const identity of identities) {
    const hosts = [
      ...listConfiguredHosts(configuration, identity),
      ...readCertificateHosts(tls, identity),
    ];
    const keyPair = await authority.issue(identity, { hosts, days: options.days });
    files.push(...toKeyPairFiles(tls, identity, keyPair));
  }
  writeFiles(files);
  if (existsSync(nextKeyFile(tls))) renameSync(nextKeyFile(tls), caKeyFile(tls));
  print(`Reissued ${identities.map(formatIdentity).join(', ')}. Copy each pair to its machine.`);
  printNextStep('finish');
}

/** `gossip-raft tls rotate-ca finish`: removes the old CA from the trusted CAs. */
export function finishRotation(options: ConfigOptions): void {
  const configuration = loadSecuredConfiguration(options.config);
  const { tls } = configuration.security;
  const nextCas = parseCertificates(readNextCa(tls), nextCaFile(tls));
  for (const identity of listIdentities(configuration)) {
    const { cert } = identityFiles(tls, identity);
    if (existsSync(cert) && findTrustPath(readChain(cert), nextCas) !== undefined) continue;
    throw new StartupError(
      `${formatIdentity(identity)} has no certificate from the new CA and would be locked out; ` +
        'run "gossip-raft tls rotate-ca reissue" first',
    );
  }
  writeFiles([{ path: caFile(tls), content: formatCertificates(nextCas) }]);
  rmSync(nextCaFile(tls));
  print(`${caFile(tls)} now holds only the new CA. Copy it to every machine and client.`);
}

async function chooseNextCa(clusterName: string, file: string | undefined) {
  if (file === undefined) {
    const authority = await CertificateAuthority.create(clusterName);
    return { chain: authority.chain, key: authority.exportKey() };
  }
  const chain = readChain(file);
  const isComplete = chain.every(
    certificate => certificate.ca && findTrustPath([certificate], chain) !== undefined,
  );
  const error = isComplete ? findValidityError(chain) : 'expected CA certificates up to the root';
  if (error !== undefined) throw new StartupError(`${file}: ${error}`);
  return { chain, key: undefined };
}

/**
 * Lists the configured servers, and every server, gateway and user that has a certificate in the
 * TLS directory.
 */
function listIdentities({ nodes, security: { tls } }: SecuredConfiguration): Identity[] {
  const listNames = (folder: string): string[] =>
    (existsSync(join(tls, folder)) ? readdirSync(join(tls, folder)) : [])
      .filter(file => file.endsWith('.pem'))
      .map(file => basename(file, '.pem'));
  const servers = new Set([...Object.keys(nodes), ...listNames('servers')]);
  const { cert } = identityFiles(tls, { kind: 'gateway' });
  const gateway = existsSync(cert) ? parseIdentity(readChain(cert)[0].subjectAltName) : undefined;
  return [
    ...[...servers].map(name => ({ kind: 'server' as const, name })),
    ...(gateway?.kind === 'gateway' ? [gateway] : []),
    ...listNames('users').map(name => ({ kind: 'user' as const, name })),
  ];
}

const readChain = (file: string) => parseCertificates(readPem(file), file);

const readNextCa = (directory: string): string =>
  readPem(nextCaFile(directory), 'run "gossip-raft tls rotate-ca start" first');

const printNextStep = (step: string): void =>
  print(`Check "gossip-raft security status", then run "gossip-raft tls rotate-ca ${step}".`);
