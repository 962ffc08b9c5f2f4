import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readAsciiFile } from '../common/platform/read-file.ts';
import { type ExpectedIdentity, isSharedIdentity, sharedIdentity } from './identity.ts';

/*
 * Layout of the directory named by `security.tls`. The names `ca.crt`, `tls.crt` and `tls.key` are
 * those of a Kubernetes Secret, so that one from cert-manager can be mounted as it is.
 */

export type KeyPairFiles = { readonly cert: string; readonly key: string };

export function caFile(directory: string): string {
  const [usualFile, secretFile] = [join(directory, 'ca.pem'), join(directory, 'ca.crt')];
  return !existsSync(usualFile) && existsSync(secretFile) ? secretFile : usualFile;
}

/** Path of the new CA's certificate. The file exists only during a CA rotation. */
export const nextCaFile = (directory: string): string => join(directory, 'ca.next.pem');
/** Path of the list of revoked certificates. The file exists only after a revocation. */
export const revocationFile = (directory: string): string => join(directory, 'revoked.jsonl');
/** Path of the record of revoked tokens, users and grants. It also exists only after a revocation. */
export const accessRecordFile = (directory: string): string =>
  join(directory, 'revoked-access.jsonl');
export const caKeyFile = (directory: string): string => join(directory, 'ca.key');

export function identityFiles(directory: string, identity: ExpectedIdentity): KeyPairFiles {
  if (isSharedIdentity(identity))
    return { cert: join(directory, 'tls.crt'), key: join(directory, 'tls.key') };
  const { kind, name } = identity;
  const basePath = join(directory, kind === 'gateway' ? kind : `${kind}s/${name}`);
  return { cert: `${basePath}.pem`, key: `${basePath}.key` };
}

/** Returns the files that a process loads. A server without a pair of its own uses the shared one. */
export function findKeyPairFiles(directory: string, identity: ExpectedIdentity): KeyPairFiles {
  const ownFiles = identityFiles(directory, identity);
  if (identity.kind !== 'server' || existsSync(ownFiles.cert)) return ownFiles;
  const sharedFiles = identityFiles(directory, sharedIdentity);
  return existsSync(sharedFiles.cert) ? sharedFiles : ownFiles;
}

/** Reads a PEM file. Throws a StartupError that ends with `advice` if the file is missing. */
export const readPem = readAsciiFile;
