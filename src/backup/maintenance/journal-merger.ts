import type { JournalObject } from '../target/catalog.ts';
import type { Inspector } from '../target/inspector.ts';
import {
  hasUnnamedHoles,
  type JournalContent,
  type JournalVersion,
  readContent,
  writeContent,
} from '../target/journal-object.ts';
import type { ObjectWriter } from '../target/objects.ts';

/** The content of adjacent objects. */
type Run = JournalContent & { readonly objectCount: number };

/** An entry is uploaded again only if that grows its object by half, so only a few times in all. */
const neighborRatioMax = 2;

/**
 * Stores copies of adjacent objects as one, so that the number of objects follows the retained data.
 * It must get the objects in order, and only those without hidden entries that every base can use.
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

  /** An object that has shrunk comes with its new `content`. The others are merged only into those. */
  async add(object: JournalObject, content: JournalContent | undefined): Promise<void> {
    if (content === undefined) {
      await this.flush();
      this.#neighbors.push(object);
      return;
    }
    const next = { ...content, objectCount: 1 };
    const joined = this.#run && this.#join(this.#run, next);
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
    if (run.objectCount > 1) this.merged.push(await writeContent(this.#writer, run));
  }

  async #prepend(object: JournalObject, run: Run): Promise<Run | undefined> {
    const content = await readContent(this.#inspector, object);
    if (content === undefined || sumBytes(content.items) > neighborRatioMax * sumBytes(run.items))
      return undefined;
    return this.#join({ ...content, objectCount: 1 }, run);
  }

  /** Returns undefined unless the runs are adjacent and fit in one object. */
  #join(left: Run, right: Run): Run | undefined {
    const items = left.items.concat(right.items);
    if (left.last + 1 !== right.first || sumBytes(items) > this.#writer.journalObjectBytes)
      return undefined;
    const stateIndex = [left, right].some(hasUnnamedHoles)
      ? 0
      : Math.max(left.stateIndex, right.stateIndex);
    const objectCount = left.objectCount + right.objectCount;
    return { first: left.first, last: right.last, stateIndex, items, objectCount };
  }
}

/**
 * Maps each object that no other contains to those that it contains. Of equal ranges, the later state
 * is the cover, as in a purge. Otherwise two writers could delete each other's replacement.
 */
export function findCovers(objects: readonly JournalObject[]): Map<JournalObject, JournalObject[]> {
  const covers = new Map<JournalObject, JournalObject[]>();
  let cover: JournalObject | undefined;
  for (const object of objects.toSorted(
    (a, b) => a.first - b.first || b.last - a.last || b.stateIndex - a.stateIndex,
  )) {
    if (cover !== undefined && object.last <= cover.last) covers.get(cover)?.push(object);
    else {
      cover = object;
      covers.set(cover, []);
    }
  }
  return covers;
}

const sumBytes = (items: readonly Uint8Array[]): number =>
  items.reduce((sum, { length }) => sum + length, 0);
