import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { StartupError } from '../common/errors/startup-error.ts';
import { readAsciiFile, readFileVersion } from '../common/platform/read-file.ts';
import { formatCertificates, parseCertificates } from './certificates.ts';

/**
 * Trusted CAs in PEM format, and the file that updates them. This is plain data, so a thread can
 * receive it.
 */
export type Trust = {
  readonly ca?: string | undefined;
  /** The file of a command's `--ca`, and its version when it was last read. */
  readonly caFile?: { readonly path: string; readonly version: string } | undefined;
};

/** Reads a bundle of CAs. Throws a StartupError if the file is unreadable or invalid. */
export function readCaFile(file: string): Trust {
  const version = readFileVersion(file);
  const ca = formatCertificates(parseCertificates(readAsciiFile(file), file));
  // A pipe, as from `--ca <(COMMAND)`, can be read only once.
  const isPipe = statSync(file, { throwIfNoEntry: false })?.isFile() === false;
  return isPipe ? { ca } : { ca, caFile: { path: resolve(file), version } };
}

/**
 * Returns a function that gives the current CAs, and rereads their file if it has changed. While the
 * file is missing, half-written or otherwise invalid, the previous CAs stay in use.
 */
export function followCaFile({ ca, caFile }: Trust, warn?: (message: string) => void): () => Trust {
  let trust: Trust = { ca, caFile };
  let invalidVersion: string | undefined;
  return () => {
    if (trust.caFile === undefined) return trust;
    const { path } = trust.caFile;
    const version = readFileVersion(path);
    if (version === trust.caFile.version) return trust;
    try {
      trust = readCaFile(path);
    } catch (error) {
      if (!(error instanceof StartupError)) throw error;
      if (version !== invalidVersion) warn?.(`${error.message}; the previous CAs stay in use`);
      invalidVersion = version;
    }
    return trust;
  };
}
