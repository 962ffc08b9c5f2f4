import { asBuffer } from '../../common/codec/byte-string.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';

const placeholder = '{"lost":true}';

/** Whether a batch stands in for lost entries. Up to 0.10.0, `restore --allow-journal-loss` wrote these. */
export const holdsPlaceholders = ({ stream, data }: ArchivedBatch): boolean =>
  stream === undefined &&
  asBuffer(data).toString('latin1', 1, 1 + placeholder.length) === placeholder;
