import { asBuffer } from '../../common/codec/byte-string.ts';
import { type ArchivedBatch, decodeBatch, isHole } from '../../formats/journal-batch.ts';
import type { Interval, JournalObject } from './catalog.ts';
import type { Inspector } from './inspector.ts';
import type { ObjectWriter } from './objects.ts';

/** The sequence numbers of a journal object, and its stored size. */
export type JournalVersion = Interval & { readonly sizeBytes: number };

/** The numbers in the key of a journal object, and its encoded batches. */
export type JournalContent = Interval & {
  readonly stateIndex: number;
  readonly items: readonly Uint8Array[];
};

/** Returns undefined for an object that is damaged or cannot be read. */
export async function readContent(
  inspector: Inspector,
  object: JournalObject,
): Promise<JournalContent | undefined> {
  const items = object.archiveClass === undefined ? await inspector.read(object) : undefined;
  return items && { ...object, items };
}

export async function writeContent(
  writer: ObjectWriter,
  { first, last, stateIndex, items }: JournalContent,
): Promise<JournalVersion> {
  const { sizeBytes } = await writer.write('journal', { first, last, stateIndex }, items);
  return { first, last, sizeBytes };
}

export const decodeBatches = (items: readonly Uint8Array[]): ArchivedBatch[] =>
  items.map(item => decodeBatch(asBuffer(item)));

/** Whether any state may have made its holes. A copy of it must not name a state either. */
export const hasUnnamedHoles = ({ stateIndex, items }: JournalContent): boolean =>
  stateIndex === 0 && decodeBatches(items).some(isHole);
