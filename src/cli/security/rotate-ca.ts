import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { StartupError } from '../../common/errors/startup-error.ts';
import { renameSync, rmSync } from '../../common/platform/held-files.ts';
import {
  describeCertificate,
  findTrustPath,
  findValidityError,
  formatCertificates,
  parseCertificates,
} from '../../security/certificates.ts';
import { readCaBundle } from '../../security/credentials.ts';
import { formatIdentity } from '../../security/identity.ts';
import { CertificateAuthority } from '../../security/issuing/certificate-authority.ts';
import { type OutputFile, toKeyPairFiles, writeFiles } from '../../security/issuing/write-files.ts';
import { caFile, caKeyFile, identityFiles, nextCaFile, readPem } from '../../security/tls-files.ts';
import { print, printNotice } from '../support/print.ts';
import { loadSecuredConfiguration } from './configuration-file.ts';
import { listConfiguredHosts, readCertificateHosts } from './issue.ts';
import { readLocalSerial } from './local-certificates.ts';
import {
  fetchClusterRecords,
  listIdentities,
  planRotation,
  type RotationDecision,
} from './rotation-plan.ts';
import { type RotationRecord, readRotationRecord, rotationRecordFile } from './rotation-record.ts';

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

/**
 * `gossip-raft tls rotate-ca reissue`: reissues the certificates, signed by the new CA, except those
 * of removed servers and revoked ones.
 */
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
  const response = await fetchClusterRecords(configuration, authority);
  const cluster = typeof response === 'string' ? undefined : response;
  const decisions = planRotation(configuration, cluster);
  const record: RotationRecord = { skipped: [], reissued: {} };
  const files: OutputFile[] = [];
  for (const { identity, originalSerial, skipReason } of decisions) {
    if (skipReason !== undefined) {
      record.skipped.push(formatIdentity(identity));
      continue;
    }
    const memberHost = identity.kind === 'server' ? cluster?.members.get(identity.name) : undefined;
    const hosts = [
      ...(memberHost === undefined ? [] : [memberHost]),
      ...listConfiguredHosts(configuration, identity),
      ...readCertificateHosts(tls, identity),
    ];
    const keyPair = await authority.issue(identity, { hosts, days: options.days });
    const { serial } = describeCertificate(parseCertificates(keyPair.cert, 'the certificate')[0]);
    record.reissued[formatIdentity(identity)] = { serial, replaced: originalSerial };
    files.push(...toKeyPairFiles(tls, identity, keyPair));
  }
  for (const decision of decisions) discardIfUnwarranted(tls, decision);
  writeFiles([{ path: rotationRecordFile(tls), content: JSON.stringify(record) }, ...files]);
  if (existsSync(nextKeyFile(tls))) renameSync(nextKeyFile(tls), caKeyFile(tls));
  print(`Reissued ${Object.keys(record.reissued).join(', ')}. Copy each pair to its machine.`);
  for (const { identity, skipReason } of decisions.filter(({ skipReason }) => skipReason)) {
    const name = formatIdentity(identity);
    print(`Skipped ${name}: ${skipReason}. To admit it, run "gossip-raft tls issue ${name}".`);
  }
  if (cluster === undefined) {
    printNotice(
      `warning: cannot ask the cluster (${response}), so the configuration and revoked.jsonl ` +
        'decided who gets a certificate; run this step again when the cluster is reachable',
    );
  }
  printNextStep('finish');
}

/** Deletes a pair that an earlier run issued only because it could not ask the cluster. */
function discardIfUnwarranted(directory: string, decision: RotationDecision): void {
  const { identity, isReissued, skipReason } = decision;
  if (!isReissued || skipReason === undefined) return;
  const serial = readLocalSerial(directory, identity);
  for (const file of Object.values(identityFiles(directory, identity)))
    rmSync(file, { force: true });
  print(
    `Deleted the new pair of ${formatIdentity(identity)}. If you have copied it, run "gossip-raft tls revoke ${serial}".`,
  );
}

/** `gossip-raft tls rotate-ca finish`: removes the old CA from the trusted CAs. */
export function finishRotation(options: ConfigOptions): void {
  const configuration = loadSecuredConfiguration(options.config);
  const { tls } = configuration.security;
  const nextCas = parseCertificates(readNextCa(tls), nextCaFile(tls));
  const skipped = readRotationRecord(tls).skipped;
  for (const identity of listIdentities(configuration)) {
    if (skipped.includes(formatIdentity(identity))) continue;
    const { cert } = identityFiles(tls, identity);
    if (existsSync(cert) && findTrustPath(readChain(cert), nextCas) !== undefined) continue;
    throw new StartupError(
      `${formatIdentity(identity)} has no certificate from the new CA and would be locked out; ` +
        'run "gossip-raft tls rotate-ca reissue" first',
    );
  }
  writeFiles([{ path: caFile(tls), content: formatCertificates(nextCas) }]);
  rmSync(nextCaFile(tls));
  rmSync(rotationRecordFile(tls), { force: true });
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

const readChain = (file: string) => parseCertificates(readPem(file), file);

const readNextCa = (directory: string): string =>
  readPem(nextCaFile(directory), 'run "gossip-raft tls rotate-ca start" first');

const printNextStep = (step: string): void =>
  print(`Check "gossip-raft security status", then run "gossip-raft tls rotate-ca ${step}".`);
