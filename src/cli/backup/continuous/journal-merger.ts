import type { Interval } from './catalog.ts';
import type { Inspector } from './inspector.ts';
import { type JournalVersion, readItems, writeItems } from './journal-object.ts';
import { type BackupObject, type ObjectWriter, objectTargetBytes } from './objects.ts';

type JournalObject = BackupObject<'journal'>;
/** The content of adjacent objects. */
type Run = Interval & { readonly items: readonly Uint8Array[]; readonly objectCount: number };

/** An entry is uploaded again only if that grows its object by half, so only a few times in all. */
const neighborRatioMax = 2;

/**
 * Stores copies of adjacent objects as one, so that the number of objects follows the retained data.
 * It must get the objects in order, and only those without hidden entries.
 */
export class JournalMerger {
  readonly merged: JournalVersion[] = [];
  readonly #inspector: Inspector;
  readonly #writer: ObjectWriter;
  /** The objects before the run, which it may take in. */
  readonly #neighbors: JournalObject[] = [];
  #run: Run | undefined;

  constructor(inspector: Inspector, writer: ObjectWriter) {
    this.#inspector = inspector;
    this.#writer = writer;
  }

  /** An object that has shrunk comes with its new `items`. The others are merged only into those. */
  async add(object: JournalObject, items: readonly Uint8Array[] | undefined): Promise<void> {
    if (items === undefined) {
      await this.flush();
      this.#neighbors.push(object);
      return;
    }
    const next = { ...object, items, objectCount: 1 };
    const joined = this.#run && join(this.#run, next);
    if (joined === undefined) await this.flush();
    this.#run = joined ?? next;
  }

  async flush(): Promise<void> {
    if (this.#run === undefined) return;
    let run = this.#run;
    for (const neighbor of this.#neighbors.splice(0).reverse()) {
      const joined = await this.#prepend(neighbor, run);
      if (joined === undefined) break;
      run = joined;
    }
    this.#run = undefined;
    if (run.objectCount > 1) this.merged.push(await writeItems(this.#writer, run, run.items));
  }

  async #prepend(object: JournalObject, run: Run): Promise<Run | undefined> {
    const items = await readItems(this.#inspector, object);
    if (items === undefined || sumBytes(items) > neighborRatioMax * sumBytes(run.items))
      return undefined;
    return join({ ...object, items, objectCount: 1 }, run);
  }
}

/** Maps each object that no other contains to those that it contains. */
export function findCovers<Item extends Interval>(objects: readonly Item[]): Map<Item, Item[]> {
  const covers = new Map<Item, Item[]>();
  let cover: Item | undefined;
  for (const object of objects.toSorted((a, b) => a.first - b.first || b.last - a.last)) {
    if (cover !== undefined && object.last <= cover.last) covers.get(cover)?.push(object);
    else {
      cover = object;
      covers.set(cover, []);
    }
  }
  return covers;
}

/** Returns undefined unless the runs are adjacent and fit in one object. */
function join(left: Run, right: Run): Run | undefined {
  const items = left.items.concat(right.items);
  if (left.last + 1 !== right.first || sumBytes(items) > objectTargetBytes) return undefined;
  const objectCount = left.objectCount + right.objectCount;
  return { first: left.first, last: right.last, items, objectCount };
}

const sumBytes = (items: readonly Uint8Array[]): number =>
  items.reduce((sum, { length }) => sum + length, 0);
