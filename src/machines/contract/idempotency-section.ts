import { bytes, count, fields, refined } from '../../common/codec/codecs.ts';
import { type IdempotencyPage, IdempotencyTable, recordBytes } from './idempotency-table.ts';
import { persisted, type SnapshotRule } from './machine.ts';

const pageRowCodec = refined(
  fields({
    term: count(),
    index: count(),
    atMs: count(),
    from: count(),
    count: count(),
    records: bytes(),
    answers: bytes(),
  }),
  ({ from, count, records }) => from < count && records.length === count * recordBytes,
  'an idempotency page whose length does not match its record count',
);

/** Stores an idempotency table in snapshots, one page of the table per snapshot record. */
export const idempotencySection: SnapshotRule<IdempotencyTable> = persisted({
  row: pageRowCodec,
  capture: table => table.capture().map(toRow),
  restore: rows => {
    const table = new IdempotencyTable();
    for (const row of rows) table.restore(toPage(row));
    return table;
  },
});

type PageRow = Omit<IdempotencyPage, 'records' | 'answersBytes'> & { readonly records: Uint8Array };

const toRow = ({ records, answers, answersBytes, ...page }: IdempotencyPage): PageRow => ({
  ...page,
  records: new Uint8Array(records.buffer, 0, page.count * recordBytes),
  answers: answers.subarray(0, answersBytes),
});

/**
 * Converts a snapshot record to a table page. It copies the bytes, because a view into the snapshot
 * file would keep the whole file in memory.
 */
const toPage = ({ records, answers, ...page }: PageRow): IdempotencyPage => ({
  ...page,
  records: new Uint32Array(Uint8Array.from(records).buffer),
  answers: Uint8Array.from(answers),
  answersBytes: answers.length,
});
