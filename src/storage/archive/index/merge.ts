import type { ByteString } from '../../../common/codec/byte-string.ts';
import type { LogFile } from '../../fs/file-system.ts';
import { allBatchesName, PageCursor, pageBytes, type RunIdentity } from './format.ts';
import type { IndexRun } from './run.ts';
import { RunWriter } from './run-writer.ts';

/** Merging this many takes about a millisecond. The event loop runs during each read. */
const leavesPerRead = 16;
/** A write of fewer bytes is not worth its cost. */
const writeMinBytes = 256 * 1024;
/** Unsynced data would delay the syncs of the log. */
const syncIntervalBytes = 64 * writeMinBytes;

/** Writes one run with the streams of consecutive runs. `onStep` can throw to end the merge. */
export async function mergeRuns(
  runs: readonly IndexRun[],
  identity: RunIdentity,
  file: LogFile,
  onStep: () => void,
): Promise<void> {
  const writer = new RunWriter(identity);
  const inputs = runs.map(run => new MergeInput(run));
  const unwritten: Buffer[] = [];
  let [offset, endOffset, syncedOffset] = [pageBytes, pageBytes, 0];
  for (const input of inputs) await input.load();
  for (let input = findSmallest(inputs); input !== undefined; input = findSmallest(inputs)) {
    if (input.copyGroup(writer)) continue;
    onStep();
    await input.load();
    const leaves = writer.takeLeaves();
    unwritten.push(leaves);
    endOffset += leaves.length;
    if (endOffset - offset < writeMinBytes) continue;
    await file.write(Buffer.concat(unwritten.splice(0)), offset);
    offset = endOffset;
    if (offset - syncedOffset < syncIntervalBytes) continue;
    await file.datasync();
    syncedOffset = offset;
  }
  const { header, rest } = writer.finish();
  await file.write(Buffer.concat([...unwritten, rest]), offset);
  await file.write(header, 0);
}

/** Among equal names, it returns the oldest input, which keeps their places in sequence order. */
function findSmallest(inputs: readonly MergeInput[]): MergeInput | undefined {
  let [smallest, name]: [MergeInput | undefined, ByteString] = [undefined, allBatchesName];
  for (const input of inputs) {
    if (input.name >= name) continue;
    smallest = input;
    name = input.name;
  }
  return smallest;
}

/** Visits the groups in the leaves of a run. */
class MergeInput {
  /** The name of the current group. `allBatchesName` marks the end. */
  name = allBatchesName;
  readonly #run: IndexRun;
  #nextLeaf = 0;
  #pages: Buffer = Buffer.alloc(pageBytes);
  #cursor = new PageCursor(this.#pages);

  constructor(run: IndexRun) {
    this.#run = run;
  }

  async load(): Promise<void> {
    const count = Math.min(leavesPerRead, this.#run.leafCount - this.#nextLeaf);
    this.name = allBatchesName;
    if (count === 0) return;
    this.#pages = await this.#run.readLeaves(this.#nextLeaf, count);
    this.#nextLeaf += count;
    this.#cursor = new PageCursor(this.#pages);
    this.#advance();
  }

  /** Returns false if the next group must be loaded first. */
  copyGroup(writer: RunWriter): boolean {
    const { name } = this;
    this.#cursor.readPlaces(this.#run.identity, place => writer.add(name, place));
    return this.#advance();
  }

  #advance(): boolean {
    while (!this.#cursor.advance()) {
      this.#pages = this.#pages.subarray(pageBytes);
      if (this.#pages.length === 0) return false;
      this.#cursor = new PageCursor(this.#pages);
    }
    this.name = this.#cursor.readName();
    return true;
  }
}
