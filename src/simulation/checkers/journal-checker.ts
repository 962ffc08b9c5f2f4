import { splitJsonArray } from '../../common/codec/split-json-array.ts';
import { type ArchivedBatch, isHole } from '../../formats/journal-batch.ts';
import type { ArchiveFile } from '../../storage/archive/archive-file.ts';
import type { ModelJournalEntry, ModelTrim } from '../models/journal-data.ts';
import { getJournalData, isTrimmed } from '../models/journal-model.ts';
import type { StateChecker } from './state-checker.ts';

/** The files that are on a server's disk. */
type StoredArchive = {
  readonly files: readonly ArchiveFile[];
  /** Leaves out the damaged ones. */
  readBatches(path: string): readonly ArchivedBatch[];
};

const listSeqs = (batches: readonly ArchivedBatch[]): number[] =>
  batches.flatMap(batch =>
    isHole(batch) ? [] : Array.from({ length: batch.count }, (_, at) => batch.firstSeq + at),
  );

/** Checks against the model that an entry is absent only if a committed state hides it. */
export class JournalChecker {
  readonly #model: StateChecker;

  constructor(model: StateChecker) {
    this.#model = model;
  }

  /** The newest committed state hides all entries before this one. */
  get floor(): number {
    const { firstSeq, expiredBefore } = getJournalData(this.#model.latest);
    return Math.max(firstSeq, expiredBefore);
  }

  /** Whether the newest committed state hides an entry. */
  isHidden(seq: number): boolean {
    const { trims } = getJournalData(this.#model.latest);
    return seq < this.floor || this.#isTrimmed(trims, seq);
  }

  /** Describes an entry that the deletion of an archive file would lose, if there is one. */
  findLoss(archive: StoredArchive, path: string, replacement?: string): string | undefined {
    const visible = listSeqs(archive.readBatches(path)).filter(seq => !this.isHidden(seq));
    const [first, last = 0] = [visible[0], visible.at(-1)];
    if (first === undefined) return undefined;
    const copies = archive.files
      .filter(file => file.path !== path && file.firstSeq <= last && file.lastSeq >= first)
      .map(file => file.path)
      .concat(replacement ?? []);
    const kept = new Set(copies.flatMap(copy => listSeqs(archive.readBatches(copy))));
    const lost = visible.find(seq => !kept.has(seq));
    return lost === undefined
      ? undefined
      : `deletes journal entry ${lost}, which no committed state hides`;
  }

  /** Describes how a stored batch differs from the committed entries, if it does. */
  findMismatch(
    batch: ArchivedBatch,
    isAlsoHidden = (_: ModelJournalEntry): boolean => false,
  ): string | undefined {
    const texts = isHole(batch) ? [] : splitJsonArray(batch.data);
    for (let at = 0; at < batch.count; at += 1) {
      const [seq, text] = [batch.firstSeq + at, texts[at]];
      const expected = this.#model.journal[seq - 1];
      if (text === undefined && !this.isHidden(seq) && !(expected && isAlsoHidden(expected)))
        return `has a hole at journal entry ${seq}, which no committed state hides`;
      const isWrong =
        text !== undefined &&
        (Buffer.from(text).toString() !== expected?.text || batch.stream !== expected.stream);
      if (isWrong) return `has a wrong journal entry ${seq}`;
    }
    return undefined;
  }

  /** Returns an entry in the files that was trimmed or had expired by the time of a log index. */
  findHidden(archive: StoredArchive, index: number): number | undefined {
    const { firstSeq, expiredBefore, trims } = getJournalData(this.#model.at(index));
    return archive.files
      .flatMap(({ path }) => listSeqs(archive.readBatches(path)))
      .find(seq => seq < Math.max(firstSeq, expiredBefore) || this.#isTrimmed(trims, seq));
  }

  #isTrimmed(trims: readonly ModelTrim[], seq: number): boolean {
    const entry = this.#model.journal[seq - 1];
    return entry !== undefined && isTrimmed(trims, entry);
  }
}
