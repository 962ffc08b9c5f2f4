import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { StartupError } from '../../common/errors/startup-error.ts';
import { readTextFile } from '../../common/platform/read-file.ts';

/** Holders are named as `server n0`. */
const recordSchema = z.object({
  /** The holders that `reissue` left out, for which `finish` does not wait. */
  skipped: z.array(z.string()),
  /** The serial numbers of each new certificate and of the one that it replaced. */
  reissued: z.record(z.string(), z.object({ serial: z.string(), replaced: z.string() })),
});

/** What `rotate-ca reissue` has done so far. */
export type RotationRecord = z.infer<typeof recordSchema>;

/** The file exists only during a CA rotation. */
export const rotationRecordFile = (directory: string): string => join(directory, 'ca.next.json');

export function readRotationRecord(directory: string): RotationRecord {
  const path = rotationRecordFile(directory);
  if (!existsSync(path)) return { skipped: [], reissued: {} };
  const text = readTextFile(path);
  try {
    return recordSchema.parse(JSON.parse(text));
  } catch (cause) {
    const advice = 'delete it and run "gossip-raft tls rotate-ca reissue" again';
    throw new StartupError(`${path} is corrupt; ${advice}`, { cause });
  }
}
