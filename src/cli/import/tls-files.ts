import { createSecureContext } from 'node:tls';
import { StartupError } from '../../common/errors/startup-error.ts';
import { readAsciiFile } from '../../common/platform/read-file.ts';

export type TlsFiles = { readonly ca?: Buffer; readonly cert?: Buffer; readonly key?: Buffer };

/** Reads the files of `--SYSTEM-ca`, `--SYSTEM-cert` and `--SYSTEM-key`, if any is given. */
export function readTlsFiles(
  system: string,
  { ca, cert, key }: Readonly<Record<keyof TlsFiles, string | undefined>>,
): TlsFiles | undefined {
  if ((cert === undefined) !== (key === undefined))
    throw new StartupError(`pass both --${system}-cert and --${system}-key, or neither`);
  if (ca === undefined && cert === undefined) return undefined;
  const files = {
    ...(ca !== undefined && { ca: readPemBytes(ca) }),
    ...(cert !== undefined && { cert: readPemBytes(cert) }),
    ...(key !== undefined && { key: readPemBytes(key) }),
  };
  try {
    createSecureContext(files);
  } catch (error) {
    const { message } = error as Error;
    throw new StartupError(`${cert} and ${key} are not a PEM certificate and its key (${message})`);
  }
  return files;
}

const readPemBytes = (file: string): Buffer => Buffer.from(readAsciiFile(file));
