import { createHash } from 'node:crypto';
import { streamNameMaxBytes } from '../../common/journal-filter.ts';
import { nameMaxBytes } from '../../machines/jobs/job.ts';
import { boundedLabelSchema } from './job-fields.ts';

/** 132 bits in base64. */
const hashLength = 22;

/** Every stream name is a valid group. */
export const groupNameSchema = boundedLabelSchema(streamNameMaxBytes);

/** Replaces the end of a name that a job's encoding cannot hold by a hash of the whole name. */
export function toStoredGroup(name: string): string {
  if (Buffer.byteLength(name) <= nameMaxBytes) return name;
  const hash = createHash('sha256').update(name).digest('base64url').slice(0, hashLength);
  const { read } = new TextEncoder().encodeInto(
    name,
    new Uint8Array(nameMaxBytes - hashLength - 1),
  );
  return `${name.slice(0, read)}#${hash}`;
}
