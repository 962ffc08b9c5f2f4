import { formatBytes } from '../../../common/format-bytes.ts';
import { quoteForShell } from '../../../common/shell-quote.ts';
import { mebibyte } from '../../../common/types.ts';
import type { DiskProbe__Output as DiskProbe } from '../../../transport/generated/gossipraft/DiskProbe.ts';
import type { ClusterClient } from '../../cluster-client.ts';

/** Space is low when it is below both of these. */
const freeMinFraction = 0.1;
const freeMinBytes = 10 * 1024 * mebibyte;
const queryTimeoutMs = 2500;

type ServerDisk = { readonly id: string; readonly isFull: boolean; readonly disk: DiskProbe };

export const isLowOnSpace = ({ freeBytes, totalBytes }: DiskProbe): boolean =>
  freeBytes < Math.min(freeMinBytes, freeMinFraction * totalBytes);

/** If a disk is short of space, names the journal's largest prefixes and the command that trims one. */
export async function findTrimAdvice(
  client: ClusterClient,
  disks: readonly ServerDisk[],
): Promise<string | undefined> {
  if (!disks.some(({ isFull, disk }) => isFull || isLowOnSpace(disk))) return undefined;
  // A server whose disk is full may be behind.
  const server = disks.toSorted((a, b) => b.disk.freeBytes - a.disk.freeBytes)[0]?.id;
  const read = await client
    .query('journal.usage', {}, { consistency: 'local', server }, queryTimeoutMs)
    .catch(() => undefined);
  const { largest = [] } = read?.answer ?? {};
  const name = largest[0]?.prefix;
  if (name === undefined) return undefined;
  const sizes = largest.map(({ prefix, sizeBytes }) => `"${prefix}" (${formatBytes(sizeBytes)})`);
  const target = `--${name.endsWith('/') ? 'prefix' : 'stream'} ${quoteForShell(name)}`;
  return `The journal is largest in ${sizes.join(', ')}. If you can do without old entries, start with: gossip-raft trim ${target} --older-than 1h --dry-run`;
}
