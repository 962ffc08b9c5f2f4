import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { StartupError } from '../common/errors/startup-error.ts';
import type { ExpectedIdentity } from './identity.ts';

/* Layout of the directory named by `security.tls`. */

export type KeyPairFiles = { readonly cert: string; readonly key: string };

export const caFile = (directory: string): string => join(directory, 'ca.pem');
/** Path of the new CA's certificate. The file exists only during a CA rotation. */
export const nextCaFile = (directory: string): string => join(directory, 'ca.next.pem');
/** Path of the list of revoked certificates. The file exists only after a revocation. */
export const revocationFile = (directory: string): string => join(directory, 'revoked.jsonl');
export const caKeyFile = (directory: string): string => join(directory, 'ca.key');

export function identityFiles(directory: string, { kind, name }: ExpectedIdentity): KeyPairFiles {
  const basePath = join(directory, kind === 'gateway' ? kind : `${kind}s/${name}`);
  return { cert: `${basePath}.pem`, key: `${basePath}.key` };
}

/** Reads a PEM file. Throws a StartupError that ends with `advice` if the file is missing. */
export function readPem(file: string, advice = 'check the path'): string {
  try {
    return readFileSync(file, 'utf8').replace(/^\ufeff/, '');
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    const reason = code === 'ENOENT' ? `does not exist; ${advice}` : `cannot be read (${code})`;
    throw new StartupError(`${file} ${reason}`, { cause });
  }
}
