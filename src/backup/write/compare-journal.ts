import type { SeqRange } from '../../common/seq-range.ts';
import { type ArchivedBatch, isHole, toRange } from '../../formats/journal-batch.ts';
import { HiddenEntries, ignoreNewerState } from '../maintenance/hidden-entries.ts';
import type { Source } from '../source/source.ts';
import { digestEntry, requireCluster, summarizeCluster } from '../source/summary.ts';
import type { Base, Catalog, Interval, JournalObject } from '../target/catalog.ts';
import type { Inspector } from '../target/inspector.ts';
import { decodeBatches } from '../target/journal-object.ts';

export type JournalVerdict =
  | { readonly type: 'same' }
  /** `subject` names what the target holds, and the cluster has never had. */
  | { readonly type: 'different'; readonly subject: string }
  /** The cluster is known to continue only the stored entries before `fromSeq`. */
  | { readonly type: 'unknown'; readonly fromSeq: number };

type Task = {
  readonly source: Source;
  readonly inspector: Inspector;
  readonly clusterId: string;
  readonly catalog: Catalog;
  /** Whether the cluster's log is known to continue the stored one, and thus the newest base. */
  readonly isLogShared: boolean;
};
type EntryDigest = { readonly seq: number; readonly digest: number };

/**
 * Decides which journal objects a new base may use. An entry that is equal, with its term and time,
 * proves all earlier entries. A hole needs a proof of its own, because a rollback can undo a trim
 * and leave every entry in place.
 */
export const compareJournal = (task: Task): Promise<JournalVerdict> =>
  new JournalComparison(task).run();

class JournalComparison {
  readonly #task: Task;
  readonly #objects: readonly JournalObject[];
  readonly #base: Base | undefined;
  /** The newest break. Earlier bases and summaries say nothing of the objects after it. */
  readonly #breakIndex: number;
  readonly #lastSeq: number;
  readonly #lastStateIndex: number;
  #provenSeq = 0;
  #present: Promise<HiddenEntries | undefined> | undefined;

  constructor(task: Task) {
    const { catalog, isLogShared } = task;
    const [objects, base] = [catalog.listHistory(Infinity), catalog.listedBases.at(-1)];
    [this.#task, this.#objects, this.#base] = [task, objects, base];
    this.#breakIndex = catalog.breaks.at(-1)?.index ?? 0;
    this.#lastSeq = objects.reduce((seq, { last }) => Math.max(seq, last), base?.lastSeq ?? 0);
    this.#lastStateIndex = objects.reduce(
      (index, { stateIndex }) => Math.max(index, stateIndex),
      this.#breakIndex,
    );
    if (isLogShared && base && base.index >= this.#breakIndex) this.#provenSeq = base.lastSeq;
  }

  async run(): Promise<JournalVerdict> {
    // An interrupted base leaves journal objects that are newer than the stored log.
    const isCovered =
      this.#provenSeq === this.#lastSeq && this.#lastStateIndex <= (this.#base?.index ?? 0);
    const subject = isCovered
      ? undefined
      : ((await this.#compareEntries()) ?? (await this.#compareHoles()));
    if (subject !== undefined) return { type: 'different', subject };
    const fromSeq = this.#provenSeq + 1;
    return fromSeq > this.#lastSeq ? { type: 'same' } : { type: 'unknown', fromSeq };
  }

  async #compareEntries(): Promise<string | undefined> {
    // A summary needs no permission to read, and outlasts the loss of its journal object.
    const summary = this.#task.catalog.summaries.findLast(
      ({ index, seq }) => index >= this.#breakIndex && seq > 0,
    );
    const subject = await this.#compareEntry(summary);
    if (subject !== undefined) return subject;
    const entry = await this.#findShownEntry();
    return entry && this.#compareEntry(entry);
  }

  /** An entry that the cluster has trimmed proves nothing. */
  async #compareEntry(entry: EntryDigest | undefined): Promise<string | undefined> {
    const { source, clusterId } = this.#task;
    const { header, digests } = await summarizeCluster(source, clusterId, entry && [entry.seq]);
    if (header.lastSeq < this.#lastSeq) return `journal entry ${this.#lastSeq}`;
    if (header.position.index < this.#lastStateIndex) return `log entry ${this.#lastStateIndex}`;
    const digest = entry && digests.get(entry.seq);
    if (entry === undefined || digest === undefined) return undefined;
    if (digest !== entry.digest) return `journal entry ${entry.seq}`;
    this.#provenSeq = Math.max(this.#provenSeq, entry.seq);
    return undefined;
  }

  /** Finds the newest stored entry that is not proven yet, and that the cluster's state would show. */
  async #findShownEntry(): Promise<EntryDigest | undefined> {
    const unproven = this.#objects.filter(({ last }) => last > this.#provenSeq);
    for (const object of unproven.sort((a, b) => b.last - a.last)) {
      const present = await this.#downloadPresent();
      if (object.last < (present?.firstSeq ?? 0)) break;
      const listShown = (batch: ArchivedBatch): SeqRange[] =>
        isHole(batch) ? [] : (present?.listShown(batch) ?? [toRange(batch)]);
      const batches = decodeBatches((await this.#task.inspector.read(object)) ?? []);
      const batch = batches.findLast(batch => listShown(batch).length > 0);
      if (batch === undefined) continue;
      const seq = listShown(batch).at(-1)?.lastSeq ?? 0;
      return seq > this.#provenSeq ? { seq, digest: digestEntry(batch, seq) } : undefined;
    }
    return undefined;
  }

  /** The newest base hides the entries of all holes that are no newer, so its state stands in for them. */
  async #compareHoles(): Promise<string | undefined> {
    const named = this.#objects.filter(({ stateIndex }) => stateIndex > 0);
    const baseIndex = this.#base?.index ?? 0;
    const older = named.filter(({ stateIndex }) => stateIndex <= baseIndex);
    const isUndone = !this.#task.isLogShared && (await this.#findsUndoneTrim(older));
    const unchecked = named.filter(
      ({ last, stateIndex }) =>
        last <= this.#provenSeq && (isUndone === undefined || stateIndex > baseIndex),
    );
    return isUndone || (await this.#findsFilledHole(unchecked)) ? 'journal trim' : undefined;
  }

  /** Whether the cluster shows entries that the newest base hides. Undefined if a state is unreadable. */
  async #findsUndoneTrim(objects: readonly JournalObject[]): Promise<boolean | undefined> {
    if (this.#base === undefined || objects.length === 0) return false;
    const { inspector, catalog } = this.#task;
    const stored = await HiddenEntries.load(inspector, catalog, this.#base).catch(ignoreNewerState);
    const present = stored && (await this.#downloadPresent());
    return present && (await stored.selectUnchanged(present, objects)).length < objects.length;
  }

  /** Whether the cluster sends an entry in place of a hole. The proof ends before an unreadable object. */
  async #findsFilledHole(objects: readonly JournalObject[]): Promise<boolean> {
    const { source, inspector, clusterId } = this.#task;
    const unread = objects.toReversed();
    /** The holes of the objects that the download has reached, the next one last. */
    let holes: Interval[] = [];
    let isFilled = false;
    const readThrough = async (seq: number): Promise<void> => {
      for (let object = unread.at(-1); object && object.first <= seq; object = unread.at(-1)) {
        const items = await inspector.read(object);
        if (items === undefined) this.#provenSeq = object.first - 1;
        unread.length = items === undefined ? 0 : unread.length - 1;
        holes = holes.concat(listHoles(items ?? [])).sort((a, b) => b.first - a.first);
      }
    };
    if (objects[0] === undefined) return false;
    await source.readBase(objects[0].first, async ({ header, items }) => {
      requireCluster(header, clusterId);
      for await (const item of items) {
        if (item.type !== 'batch' || isHole(item.batch)) continue;
        const { firstSeq, count } = item.batch;
        await readThrough(firstSeq + count - 1);
        while ((holes.at(-1)?.last ?? Infinity) < firstSeq) holes.pop();
        isFilled = (holes.at(-1)?.first ?? Infinity) < firstSeq + count;
        if (isFilled || unread.length + holes.length === 0) return;
      }
    });
    return isFilled;
  }

  /** Returns undefined if the servers are newer than this program. */
  #downloadPresent(): Promise<HiddenEntries | undefined> {
    const { source, clusterId } = this.#task;
    this.#present ??= HiddenEntries.download(source, clusterId).catch(ignoreNewerState);
    return this.#present;
  }
}

const listHoles = (items: readonly Uint8Array[]): Interval[] =>
  decodeBatches(items)
    .filter(isHole)
    .map(({ firstSeq, count }) => ({ first: firstSeq, last: firstSeq + count - 1 }));
