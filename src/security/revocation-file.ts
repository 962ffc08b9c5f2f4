import { existsSync } from 'node:fs';
import { z } from 'zod';
import { StartupError } from '../common/errors/startup-error.ts';
import { toLineFeeds } from '../common/platform/decode-text.ts';
import { readTextFile } from '../common/platform/read-file.ts';
import { writeFiles } from './issuing/write-files.ts';
import { revocationFile } from './tls-files.ts';

/*
 * A copy of the cluster's revocations in the TLS directory. It outlives the data directories, so a
 * restore from an older backup does not make revoked certificates valid again.
 */

export type Revocation = {
  readonly serial: string;
  /** The name of a server, or else the kind and name of the holder. */
  readonly name: string;
  readonly expiresAtMs: number;
};

const lineSchema = z.object({
  serial: z.string().regex(/^[\x21-\x7e]{1,64}$/),
  name: z
    .string()
    .min(1)
    .refine(name => name.isWellFormed() && Buffer.byteLength(name) <= 256),
  expiresAtMs: z
    .int()
    .min(0)
    .max(2 ** 52),
});

/** Returns the listed revocations. Throws a StartupError that names the first invalid line. */
export function readRevocations(directory: string): Revocation[] {
  const path = revocationFile(directory);
  if (!existsSync(path)) return [];
  return toLineFeeds(readTextFile(path))
    .split('\n')
    .flatMap((line, index) => {
      try {
        return line.trim() === '' ? [] : lineSchema.parse(JSON.parse(line));
      } catch (cause) {
        const expectation = 'expected {"serial": TEXT, "name": TEXT, "expiresAtMs": NUMBER}';
        throw new StartupError(`${path}: line ${index + 1} is invalid; ${expectation}`, { cause });
      }
    });
}

/** Adds the revocations that the file lacks. `listed` is its content. Returns the new content. */
export function addRevocations(
  directory: string,
  revocations: readonly Revocation[],
  listed: readonly Revocation[] = readRevocations(directory),
): readonly Revocation[] {
  const serials = new Set(listed.map(({ serial }) => serial));
  const added = revocations.filter(({ serial }) => !serials.has(serial));
  if (added.length === 0) return listed;
  const all = [...listed, ...added];
  const lines = all.map(
    ({ serial, name, expiresAtMs }) => `${JSON.stringify({ serial, name, expiresAtMs })}\n`,
  );
  writeFiles([{ path: revocationFile(directory), content: lines.join('') }]);
  return all;
}
