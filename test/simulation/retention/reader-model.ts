import assert from 'node:assert/strict';
import type { StreamFilter } from '../../../src/common/journal-filter.ts';
import type { Environment } from '../../../src/simulation/cluster/environment.ts';
import type { ModelJournalEntry, ModelTrim } from '../../../src/simulation/models/journal-data.ts';
import {
  getJournalData,
  isTrimmed,
  selectModelEntries,
} from '../../../src/simulation/models/journal-model.ts';

export type Reader = {
  readonly label: string;
  readonly filter: StreamFilter;
  /** The reader must get every entry of its streams from this number on. */
  readonly from: number;
  /** For a reader with `after`: the deletion of its stream may end it too. */
  readonly after: number | undefined;
  /** For a tail of a stream, that stream's last entry at its start, or 0. Its deletion ends the tail. */
  readonly tailedSeq: number | undefined;
  readonly seqs: number[];
};

/** Judges readers by the reference model, which remembers every entry and every trim. */
export class ReaderModel {
  readonly #env: Environment;

  constructor(env: Environment) {
    this.#env = env;
  }

  get journal() {
    return getJournalData(this.#env.checker.stateChecker.latest);
  }

  /** Lists the entries that a reader must get, including those that were removed. */
  listExpected({ filter, from }: Pick<Reader, 'filter' | 'from'>): number[] {
    return this.#select(filter, from).map(({ seq }) => seq);
  }

  assertNoGap(reader: Reader): void {
    const expected = this.listExpected(reader).slice(0, reader.seqs.length);
    assert.deepEqual(reader.seqs, expected, `${reader.label} got ${reader.seqs}, not ${expected}`);
  }

  /** Whether the stream that had the entry `seq` was deleted, even if it has begun again. */
  isDeleted(stream: string | undefined, seq: number): boolean {
    return (this.journal.streams.find(({ name }) => name === stream)?.first ?? Infinity) > seq;
  }

  /** Checks that a reader lacks an entry, or that the manual says that the server cannot know. */
  assertMayFail(reader: Reader, message: string): void {
    const { filter, from, after, tailedSeq, seqs } = reader;
    const next = (seqs.at(-1) ?? from - 1) + 1;
    const start = after ?? tailedSeq;
    const known = start === undefined ? 0 : (seqs[0] ?? start);
    if (known > 0 && this.isDeleted(filter.stream, known)) return;
    const { trims, firstSeq, expiredBefore } = this.journal;
    const whole = { name: '', isPrefix: true, before: Math.max(firstSeq, expiredBefore) };
    const entries = this.#select(filter, 1);
    const concerns = (trim: ModelTrim): boolean =>
      (trim.name === '' && (filter.stream ?? filter.prefix) === undefined) ||
      entries.some(
        entry =>
          isTrimmed([trim], entry) &&
          (entry.seq >= next ||
            entries.some(({ stream, seq }) => stream === entry.stream && seq >= trim.before)),
      );
    assert.ok(
      [...trims, whole].some(trim => trim.before > next && concerns(trim)),
      `${reader.label} lacks nothing from ${next} on, but failed with: ${message}`,
    );
  }

  #select(filter: StreamFilter, from: number): ModelJournalEntry[] {
    return selectModelEntries(this.#env.checker.stateChecker.journal, { ...filter, from });
  }
}
