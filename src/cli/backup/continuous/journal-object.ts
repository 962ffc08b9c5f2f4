import type { Interval } from './catalog.ts';
import type { Inspector } from './inspector.ts';
import type { BackupObject, ObjectWriter } from './objects.ts';

/** The sequence numbers of a journal object, and its stored size. */
export type JournalVersion = Interval & { readonly sizeBytes: number };

/** Returns undefined for an object that is damaged or cannot be read. */
export const readItems = async (
  inspector: Inspector,
  object: BackupObject<'journal'>,
): Promise<readonly Uint8Array[] | undefined> =>
  object.archiveClass === undefined ? inspector.read(object) : undefined;

export async function writeItems(
  writer: ObjectWriter,
  { first, last }: Interval,
  items: readonly Uint8Array[],
): Promise<JournalVersion> {
  const { sizeBytes } = await writer.write('journal', { first, last }, items);
  return { first, last, sizeBytes };
}
