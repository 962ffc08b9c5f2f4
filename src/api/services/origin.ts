import { z } from 'zod';
import type { ByteString } from '../../common/codec/byte-string.ts';
import { findOriginLine } from '../../machines/services/redact.ts';
import { sourceMaxBytes } from '../../machines/services/state.ts';

/*
 * The origin travels as a comment in the first line of the source file, so every gateway and server
 * stores it, and a rollback restores it. It is hexadecimal because the servers search the source
 * for keys such as `ServiceType`, which a path could contain.
 */

const originSchema = z.object({
  /** The project's folder on the machine that deployed it. */
  folder: z.string(),
  /** That folder in its git repository, as `OWNER/NAME/PATH`. Null without a remote. */
  repository: z.string().nullable(),
});
/** Where a deployed project comes from. The sender chooses it, so it grants nothing. */
export type Origin = z.infer<typeof originSchema>;

const linePrefix = '# gossip-raft origin ';

/** Returns the source unchanged if it has no room for the origin. */
export function addOrigin(source: ByteString, origin: Origin): ByteString {
  const line = `${linePrefix}${Buffer.from(JSON.stringify(origin)).toString('hex')}\n`;
  return line.length + source.length > sourceMaxBytes ? source : ((line + source) as ByteString);
}

/** Returns null if the source has no valid origin. */
export function readOrigin(source: ByteString): Origin | null {
  const json = Buffer.from(findOriginLine(source).slice(linePrefix.length, -1), 'hex').toString();
  try {
    return originSchema.parse(JSON.parse(json));
  } catch {
    return null;
  }
}
