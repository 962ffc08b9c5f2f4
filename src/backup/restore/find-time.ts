import type { ObjectStore } from '../stores/store.ts';
import type { Base, Catalog } from '../target/catalog.ts';
import { type BackupObject, DamagedObjectError, readObject } from '../target/objects.ts';
import { readClockStep } from '../target/stored-entry.ts';

type Segment = BackupObject<'log'>;

/** A place where the log's timestamps pass the requested time, right after log entry `index`. */
export type Crossing = {
  readonly index: number;
  /**
   * - `shown`: a leader's clock showed the time.
   * - `skipped`: a leader's clock stepped over it, as it also does after a stall.
   * - `election`: it lies between two leaders, whose clocks may differ.
   * - `gap`: it lies among entries that are not stored.
   */
  readonly kind: 'shown' | 'skipped' | 'election' | 'gap';
  /** The timestamps before and after it. */
  readonly fromMs: number;
  readonly toMs: number;
};

/** The places that may have a time, and the log index if it is beyond doubt. */
export type TimeMatch = {
  readonly index: number | undefined;
  readonly crossings: readonly Crossing[];
};

/** Finds the log index that was current at a time, although clocks can step in both directions. */
export async function findTime(
  { store, report }: { store: ObjectStore; report: (message: string) => void },
  catalog: Catalog,
  atMs: number,
): Promise<TimeMatch> {
  const search = new TimeSearch(atMs);
  const irregular = listIrregularSegments(catalog.log);
  const getStart = (object: Base | Segment): number =>
    object.kind === 'log' ? object.first : object.index;
  for (const object of [...catalog.log, ...catalog.bases].sort(
    (a, b) => getStart(a) - getStart(b),
  )) {
    if (object.kind === 'base') search.addBase(object);
    else if (irregular.has(object) || !search.trySkip(object)) {
      await search.read(store, object).catch(error => {
        if (!(error instanceof DamagedObjectError)) throw error;
        report(error.message);
        search.addUnreadable(object);
      });
    }
  }
  return search.finish();
}

/**
 * A key has only the latest time of its segment, and the whole log can be millions of objects. The
 * segments worth reading are those around a step back, and those before a gap or the end.
 */
function listIrregularSegments(log: readonly Segment[]): Set<Segment> {
  const irregular = new Set<Segment>();
  let previous: Segment | undefined;
  for (const segment of log) {
    if (segment.last <= (previous?.last ?? 0)) continue;
    if (previous && (segment.toMs < previous.toMs || segment.first > previous.last + 1))
      irregular.add(previous).add(segment);
    previous = segment;
  }
  return previous === undefined ? irregular : irregular.add(previous);
}

type Timestamp = { readonly index: number; readonly term: number; readonly wallMs: number };

/** Visits timestamps in log order, and collects the crossings of one time. */
class TimeSearch {
  readonly #atMs: number;
  readonly #crossings: Crossing[] = [];
  /** The last command's timestamp, with the last index that follows it without a gap. */
  #last: Timestamp = { index: 0, term: 0, wallMs: 0 };
  /** A base shows that this index was still current at a later time. */
  #currentUntilMs = 0;
  #latestMs = 0;
  /** Whether a clock has stepped back over the time, or was still behind when it passed it. */
  #isDisturbed = false;

  constructor(atMs: number) {
    this.#atMs = atMs;
  }

  addBase({ index, term, fromMs, toMs }: Base): void {
    this.#addAfterGap({ index, term, wallMs: fromMs });
    if (index === this.#last.index) this.#currentUntilMs = toMs;
  }

  addUnreadable({ last, term, toMs }: Segment): void {
    if (toMs > 0) this.#addAfterGap({ index: last, term, wallMs: toMs });
  }

  /** Passes a segment whose key shows that it has no crossing. Returns false for any other. */
  trySkip({ first, last, term, toMs }: Segment): boolean {
    const previous = this.#last;
    if (last <= previous.index) return true;
    const isSteady =
      first <= previous.index + 1 && term === previous.term && toMs >= previous.wallMs;
    if (!isSteady || (previous.wallMs <= this.#atMs && this.#atMs <= toMs)) return false;
    this.#moveTo({ index: last, term, wallMs: toMs });
    return true;
  }

  async read(store: ObjectStore, segment: Segment): Promise<void> {
    for (const entry of (await readObject(store, segment)).entries) {
      const isNext = entry.index === this.#last.index + 1;
      if (entry.kind === 'noop') {
        if (isNext) this.#last = { ...this.#last, index: entry.index };
      } else if (isNext) this.#addNext(entry, readClockStep(entry)?.fromMs);
      else this.#addAfterGap(entry);
    }
  }

  finish(): TimeMatch {
    this.#endRange(this.#currentUntilMs);
    const unskipped = this.#crossings.filter(({ kind }) => kind !== 'skipped');
    const crossings = unskipped.length > 0 ? unskipped : this.#crossings;
    const [only] = crossings.length === 1 ? crossings : [];
    // A jump over the time may be a wrong clock or its correction, hours away from that time.
    const isCertain = only?.kind === 'shown' || (only?.kind !== 'gap' && !this.#isDisturbed);
    return { index: isCertain ? only?.index : undefined, crossings };
  }

  #addNext(next: Timestamp, stepFromMs = next.wallMs): void {
    const { term, wallMs } = this.#last;
    const isExact = wallMs === this.#atMs && next.wallMs !== wallMs;
    if (isExact || this.#atMs < stepFromMs)
      this.#cross(isExact || next.term === term ? 'shown' : 'election', stepFromMs);
    else if (this.#atMs < next.wallMs) this.#cross('skipped', next.wallMs);
    this.#moveTo(next);
  }

  #addAfterGap(next: Timestamp): void {
    if (next.index <= this.#last.index) return;
    // The later time of a base is not the leader's, so it counts only if the log agrees.
    const untilMs = this.#currentUntilMs <= next.wallMs ? this.#currentUntilMs : 0;
    if (!this.#endRange(untilMs) && this.#atMs < next.wallMs) this.#cross('gap', next.wallMs);
    this.#moveTo(next);
  }

  /** Returns false if the time is after the end of the range. */
  #endRange(untilMs: number): boolean {
    const endMs = Math.max(untilMs, this.#last.wallMs);
    if (this.#atMs <= endMs) this.#cross('shown', endMs);
    return this.#atMs <= endMs;
  }

  #cross(kind: Crossing['kind'], toMs: number): void {
    const { index, wallMs: fromMs } = this.#last;
    if (index === 0 || fromMs > this.#atMs) return;
    this.#crossings.push({ index, kind, fromMs, toMs });
    this.#isDisturbed ||= fromMs < this.#latestMs;
  }

  #moveTo(next: Timestamp): void {
    this.#isDisturbed ||= next.wallMs <= this.#atMs && this.#atMs < this.#latestMs;
    this.#latestMs = Math.max(this.#latestMs, next.wallMs);
    this.#currentUntilMs = 0;
    this.#last = next;
  }
}
