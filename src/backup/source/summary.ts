import { createHash } from 'node:crypto';
import { readStoredBatch } from '../../common/codec/stored-json.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { type BackupItem, getRange } from '../../formats/backup-items.ts';
import { type ArchivedBatch, isHole } from '../../formats/journal-batch.ts';
import type { LogClock } from '../../machines/runtime/apply/log-clock.ts';
import { StateBuilder } from '../../machines/runtime/encoding/snapshot-records.ts';
import type { BackupHeader } from '../../storage/snapshot/backup-file.ts';
import type { Source } from './source.ts';

/* The facts by which a backup compares a stored base with the cluster, without loading either state. */

export type ClusterSummary = {
  readonly header: BackupHeader;
  readonly clock: LogClock;
  /** The digests of the requested journal entries that the cluster still has. */
  readonly digests: ReadonlyMap<number, number | undefined>;
  /** The requested entries that no server can read. */
  readonly missingSeqs: ReadonlySet<number>;
};

/** Starts to download a base, and stops once it has the clock and the journal entries `seqs`. */
export async function summarizeCluster(
  source: Source,
  clusterId: string,
  seqs: readonly number[] = [],
): Promise<ClusterSummary> {
  const pending = seqs.toSorted((a, b) => a - b);
  const digests = new Map<number, number | undefined>();
  const missingSeqs = new Set<number>();
  const note = (item: BackupItem, seq: number): unknown =>
    item.type === 'batch'
      ? digests.set(seq, digestUnlessTrimmed(item.batch, seq))
      : missingSeqs.add(seq);
  let summary: ClusterSummary | undefined;
  await source.readBase(pending[0] ?? 1, async ({ header, items }) => {
    requireCluster(header, clusterId);
    const wanted = pending.filter(seq => seq >= header.firstSeq && seq <= header.lastSeq);
    for await (const item of items) {
      if (item.type === 'record')
        summary ??= { header, clock: readStateHeader(item.bytes).clock, digests, missingSeqs };
      for (const seq of wanted.filter(seq => holdsEntry(item, seq))) note(item, seq);
      if (wanted.every(seq => digests.has(seq) || missingSeqs.has(seq))) return;
    }
  });
  if (summary === undefined) throw new StartupError('the cluster sent a base without a state');
  return summary;
}

export function requireCluster(
  { clusterId }: Pick<BackupHeader, 'clusterId'>,
  expectedId: string,
): void {
  if (clusterId !== expectedId)
    throw new StartupError(`the cluster changed from ${expectedId} to ${clusterId}`);
}

/** Reads the clock and the feature level of a state. */
export function readStateHeader(firstRecord: Uint8Array): Pick<StateBuilder, 'clock' | 'level'> {
  const builder = new StateBuilder();
  builder.add(firstRecord);
  return builder;
}

/** Hashes a journal entry with its term and time to 48 bits. This is part of the stored format. */
export const digestEntry = ({ term, wallMs, firstSeq, data }: ArchivedBatch, seq: number): number =>
  createHash('sha256')
    .update(`${term} ${wallMs} `)
    .update(readStoredBatch(data)[seq - firstSeq] ?? '')
    .digest()
    .readUIntBE(0, 6);

function holdsEntry(item: BackupItem, seq: number): boolean {
  const range = getRange(item);
  return range !== undefined && seq >= range.firstSeq && seq <= range.lastSeq;
}

const digestUnlessTrimmed = (batch: ArchivedBatch, seq: number): number | undefined =>
  isHole(batch) ? undefined : digestEntry(batch, seq);
