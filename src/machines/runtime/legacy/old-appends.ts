import { toBuffer } from '../../../common/codec/byte-string.ts';
import { PositionTable } from '../../journal/position-table.ts';
import { decodeLegacyCommand } from './old-command.ts';
import type { LegacyCheckpoint, LegacyJournal } from './old-journal.ts';

/** Returns the journal entries that a legacy log entry appended, as a JSON array, if any. */
export function decodeLegacyAppend(
  payload: Uint8Array,
  isOfFailure: boolean,
): { readonly count: number; readonly data: Uint8Array } | undefined {
  const command = decodeLegacyCommand(payload);
  if (command?.kind === 'put') return { count: command.count, data: command.data };
  if (command?.kind !== 'transact') return undefined;
  const append = (isOfFailure ? command.failure : command.success).find(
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
  readonly #withoutEffect: ReadonlySet<number>;
  readonly #failureTaken: ReadonlySet<number>;
  readonly #checkpoints: ReadonlyMap<number, LegacyCheckpoint>;
  readonly #recoveredPositions = new PositionTable();
  #next: number;
  /** The log index at which to start scanning. Undefined if no scan is needed. */
  readonly fromIndex: number | undefined;

  constructor(journal: LegacyJournal, { archive, firstIndex }: UnarchivedRange) {
    const { checkpoints, withoutEffect, failureTaken } = journal.counting;
    this.#journal = journal;
    this.#withoutEffect = new Set(withoutEffect);
    this.#failureTaken = new Set(failureTaken);
    this.#checkpoints = new Map(checkpoints.map(checkpoint => [checkpoint.index, checkpoint]));
    const end = { first: archive.lastSeq + 1, index: archive.throughIndex + 1 };
    const start = [...checkpoints.filter(({ index }) => index > archive.throughIndex), end]
      .filter(({ index }) => index >= firstIndex)
      .sort((a, b) => a.index - b.index)[0];
    this.#next = start?.first ?? 0;
    const isArchived = archive.lastSeq >= journal.lastSeq;
    this.fromIndex = start === undefined || isArchived ? undefined : start.index;
  }

  add({ index, kind, payload }: { index: number; kind: string; payload: Uint8Array }): void {
    this.#next = this.#checkpoints.get(index)?.first ?? this.#next;
    if (kind !== 'command' || this.#withoutEffect.has(index)) return;
    const isOfFailure = this.#failureTaken.has(index);
    const append = decodeLegacyAppend(payload, isOfFailure);
    if (append === undefined) return;
    this.#recoveredPositions.add({ first: this.#next, index, item: 0, isOfFailure });
    this.#next += append.count;
  }

  /** Prepends the recovered positions to those recorded after the snapshot. */
  finish(): void {
    for (const position of this.#journal.places.capture()) this.#recoveredPositions.add(position);
    this.#journal.places = this.#recoveredPositions;
  }
}
