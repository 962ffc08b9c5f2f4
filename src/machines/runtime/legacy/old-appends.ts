import { toBuffer } from '../../../common/codec/byte-string.ts';
import { PositionTable } from '../../journal/position-table.ts';
import { decodeLegacyCommand } from './old-command.ts';
import type { LegacyCheckpoint, LegacyJournal } from './old-journal.ts';

/** Returns the journal entries that a legacy log entry appended, as a JSON array, if any. */
export function decodeLegacyAppend(
  payload: Uint8Array,
  isFailureBranch: boolean,
): { readonly count: number; readonly data: Uint8Array } | undefined {
  const command = decodeLegacyCommand(payload);
  if (command?.kind === 'put') return { count: command.count, data: command.data };
  if (command?.kind !== 'transact') return undefined;
  const append = (isFailureBranch ? command.failure : command.success).find(
    ({ op }) => op === 'append',
  );
  if (append?.op !== 'append') return undefined;
  return { count: append.count, data: toBuffer(append.data) };
}

/** The end of the journal archive and the first index still in the log. */
export type UnarchivedRange = {
  readonly archive: { readonly lastSeq: number; readonly throughIndex: number };
  readonly firstIndex: number;
};

/**
 * Recovers the log positions of journal entries that a legacy snapshot covers but that are not yet
 * archived, by scanning the log up to the snapshot.
 */
export class LegacyPositionScanner {
  readonly #journal: LegacyJournal;
  readonly #noEffectIndexes: ReadonlySet<number>;
  readonly #failureBranchIndexes: ReadonlySet<number>;
  readonly #checkpoints: ReadonlyMap<number, LegacyCheckpoint>;
  readonly #recoveredPositions = new PositionTable();
  #nextSeq: number;
  /** The log index at which to start scanning. Undefined if no scan is needed. */
  readonly fromIndex: number | undefined;

  constructor(journal: LegacyJournal, { archive, firstIndex }: UnarchivedRange) {
    const { checkpoints, withoutEffect, failureTaken } = journal.counting;
    this.#journal = journal;
    this.#noEffectIndexes = new Set(withoutEffect);
    this.#failureBranchIndexes = new Set(failureTaken);
    this.#checkpoints = new Map(checkpoints.map(checkpoint => [checkpoint.index, checkpoint]));
    const archiveEnd = { first: archive.lastSeq + 1, index: archive.throughIndex + 1 };
    const scanStart = [
      ...checkpoints.filter(({ index }) => index > archive.throughIndex),
      archiveEnd,
    ]
      .filter(({ index }) => index >= firstIndex)
      .sort((a, b) => a.index - b.index)[0];
    this.#nextSeq = scanStart?.first ?? 0;
    const isArchived = archive.lastSeq >= journal.lastSeq;
    this.fromIndex = scanStart === undefined || isArchived ? undefined : scanStart.index;
  }

  add({ index, kind, payload }: { index: number; kind: string; payload: Uint8Array }): void {
    this.#nextSeq = this.#checkpoints.get(index)?.first ?? this.#nextSeq;
    if (kind !== 'command' || this.#noEffectIndexes.has(index)) return;
    const isFailureBranch = this.#failureBranchIndexes.has(index);
    const append = decodeLegacyAppend(payload, isFailureBranch);
    if (append === undefined) return;
    this.#recoveredPositions.add({
      first: this.#nextSeq,
      index,
      item: 0,
      isOfFailure: isFailureBranch,
    });
    this.#nextSeq += append.count;
  }

  /** Prepends the recovered positions to those recorded after the snapshot. */
  finish(): void {
    for (const position of this.#journal.places.capture()) this.#recoveredPositions.add(position);
    this.#journal.places = this.#recoveredPositions;
  }
}
