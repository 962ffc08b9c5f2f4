import { binarySearch } from '../../common/collections/binary-search.ts';
import type { SeqRange } from '../../common/seq-range.ts';
import type { BackupItem } from '../../formats/backup-items.ts';
import { type ArchivedBatch, isHole } from '../../formats/journal-batch.ts';
import { type HiddenEntries, JournalStateBuilder } from '../maintenance/hidden-entries.ts';
import { digestEntry } from '../source/summary.ts';
import { holdsPlaceholders } from './placeholders.ts';

/*
 * A backup can be of another cluster, or of a history that a restore or a rollback has discarded,
 * and then has other entries under the same numbers. Two histories never meet again after they
 * part, so anything that both have proves all the entries before it.
 */

export type ProofTask = {
  readonly missing: readonly SeqRange[];
  /** The journal's state in the cluster. */
  readonly present: HiddenEntries;
  /** Returns the cluster's batch with an entry, or undefined if no server can read it. */
  readBatch(seq: number): Promise<ArchivedBatch | undefined>;
};

export type Proof = {
  /** The backup has the cluster's entries up to this one. */
  readonly provenSeq: number;
  /** The journal's state in the backup. */
  readonly stored: HiddenEntries;
};

type Witness = { readonly seq: number; readonly digest: number };

/** Finds how far a backup shares the cluster's history. It reads no more than the missing ranges need. */
export async function proveBackup(
  task: ProofTask,
  items: AsyncIterable<BackupItem>,
): Promise<Proof> {
  const { missing, present } = task;
  const lastMissingSeq = missing.at(-1)?.lastSeq ?? 0;
  const builder = new JournalStateBuilder();
  const finishState = (): Proof => {
    const stored = builder.finish();
    return { stored, provenSeq: stored.findLastSharedSeq(present) };
  };
  let proof: Proof | undefined;
  /** The first entry after each missing range that the cluster can show, by the range's offset. */
  const witnesses = new Map<number, Witness>();
  for await (const item of items) {
    if (item.type === 'record') {
      builder.add(item.bytes);
      continue;
    }
    proof ??= finishState();
    if (proof.provenSeq >= lastMissingSeq || witnesses.has(missing.length - 1)) break;
    if (item.type === 'batch') addWitness(task, witnesses, item.batch);
  }
  proof ??= finishState();
  for (const witness of [...witnesses.values()].reverse())
    if (witness.seq > proof.provenSeq && (await isShared(task, witness)))
      return { ...proof, provenSeq: witness.seq };
  return proof;
}

function addWitness(
  { missing, present }: ProofTask,
  witnesses: Map<number, Witness>,
  batch: ArchivedBatch,
): void {
  const seq = batch.firstSeq + batch.count - 1;
  const at = binarySearch(0, missing.length, at => (missing[at]?.firstSeq ?? 0) > seq) - 1;
  if (seq <= (missing[at]?.lastSeq ?? seq) || witnesses.has(at)) return;
  if (isHole(batch) || holdsPlaceholders(batch) || !present.shows(batch.stream, seq)) return;
  witnesses.set(at, { seq, digest: digestEntry(batch, seq) });
}

async function isShared(task: ProofTask, { seq, digest }: Witness): Promise<boolean> {
  const batch = await task.readBatch(seq);
  return batch !== undefined && !isHole(batch) && digestEntry(batch, seq) === digest;
}
