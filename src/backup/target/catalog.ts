import { findGaps, type SeqRange } from '../../common/seq-range.ts';
import { describeEntries } from '../../formats/entry-ranges.ts';
import type { ObjectStore } from '../stores/store.ts';
import { type BackupObject, type ObjectKind, parseObject } from './objects.ts';

export type Base = BackupObject<'base'>;
export type JournalObject = BackupObject<'journal'>;
export type Break = Interval & { readonly index: number };
export type Interval = { readonly first: number; readonly last: number };

/** Consecutive log indexes, each of which can be restored. `term` is that of the last one. */
export type RestorableRange = Interval & {
  readonly term: number;
  readonly fromMs: number;
  readonly toMs: number;
  /** The timestamp of its last command. `toMs` is later if a base was stored after a pause. */
  readonly wallMs: number;
  readonly bases: readonly Base[];
};

const listingsMax = 4;

/** Derives from the keys of one cluster's objects what can be restored and what can be deleted. */
export class Catalog {
  /** The cluster ID and a slash, or empty if the target is the cluster's own folder. */
  readonly folder: string;
  readonly objects: readonly BackupObject[];
  readonly log: readonly BackupObject<'log'>[];
  /** Of the objects that start together, the shortest comes first, and then the latest state. */
  readonly journal: readonly JournalObject[];
  readonly summaries: readonly BackupObject<'summary'>[];
  /** Oldest first. */
  readonly breaks: readonly Break[];
  readonly fork: BackupObject<'fork'> | undefined;
  /** The newest purge. The journal objects no longer serve the bases before it. */
  readonly purge: BackupObject<'purge'> | undefined;
  /** All bases from that purge on, including those that have lost objects. */
  readonly listedBases: readonly Base[];
  /** The bases that have all the objects that they were stored with, oldest first. */
  readonly bases: readonly Base[];
  /** Oldest first. */
  readonly ranges: readonly RestorableRange[];
  readonly #stateParts: readonly BackupObject<'state'>[];
  readonly #missing: readonly BackupObject<'missing'>[];
  readonly #allowsJournalLoss: boolean;
  /** The log indexes of the bases that the breaks allow to use each journal object. */
  readonly #users: ReadonlyMap<BackupObject, Interval>;

  constructor(folder: string, objects: readonly BackupObject[], allowsJournalLoss = false) {
    this.#allowsJournalLoss = allowsJournalLoss;
    this.folder = folder;
    this.objects = objects.toSorted((a, b) => (a.key < b.key ? -1 : 1));
    this.log = this.#select('log');
    this.journal = this.#select('journal').sort(
      (a, b) => a.first - b.first || a.last - b.last || b.stateIndex - a.stateIndex,
    );
    this.#stateParts = this.#select('state').sort((a, b) => a.part - b.part);
    this.#missing = this.#select('missing').sort((a, b) => a.first - b.first);
    this.summaries = this.#select('summary');
    this.breaks = this.#select('break');
    this.#users = new Map(this.journal.map(object => [object, findUsers(object, this.breaks)]));
    this.fork = this.#select('fork').at(-1);
    this.purge = this.#select('purge').at(-1);
    const purgedIndex = this.purge?.index ?? 0;
    // A slow writer can complete such a base after the pruning.
    this.listedBases = this.#select('base').filter(({ index }) => index >= purgedIndex);
    this.bases = this.listedBases
      .filter(base => this.#hasState(base) && (allowsJournalLoss || this.#hasJournal(base)))
      .sort((a, b) => a.index - b.index || a.toMs - b.toMs);
    this.ranges = this.#findRanges();
  }

  static async read(store: ObjectStore, folder: string): Promise<Catalog> {
    return new Catalog(folder, await listObjects(store, folder)).#confirmLosses(store);
  }

  /** Returns a catalog for each cluster that has completed a base in the target. */
  static async readAll(store: ObjectStore): Promise<Catalog[]> {
    const objects = await listObjects(store, '');
    const catalogs = [...new Set(objects.map(getFolder))]
      .map(folder => new Catalog(folder, selectFolder(objects, folder)))
      .filter(({ lastIndex }) => lastIndex > 0);
    return Promise.all(catalogs.map(catalog => catalog.#confirmLosses(store)));
  }

  /** A listing is not atomic, so it can miss both keys of an object that a purge is replacing. */
  async #confirmLosses(store: ObjectStore, listingCount = 1): Promise<Catalog> {
    const describe = (catalog: Catalog): string =>
      JSON.stringify(catalog.listedBases.flatMap(base => catalog.listLostEntries(base)));
    if (this.bases.length === this.listedBases.length || listingCount === listingsMax) return this;
    const objects = await listObjects(store, this.folder);
    const next = new Catalog(this.folder, selectFolder(objects, this.folder));
    return describe(next) === describe(this) ? next : next.#confirmLosses(store, listingCount + 1);
  }

  /** The highest log index that was stored, even if it can no longer be restored. */
  get lastIndex(): number {
    const baseIndex = this.listedBases.at(-1)?.index ?? 0;
    return this.log.reduce((highest, { last }) => Math.max(highest, last), baseIndex);
  }

  without(keys: ReadonlySet<string>): Catalog {
    return new Catalog(
      this.folder,
      this.objects.filter(({ key }) => !keys.has(key)),
      this.#allowsJournalLoss,
    );
  }

  /** Returns a catalog in which journal objects have the state indexes that a check has found. */
  withStateIndexes(indexes: ReadonlyMap<string, number>): Catalog {
    const objects = this.objects.map(object => {
      const stateIndex = indexes.get(object.key);
      return stateIndex === undefined ? object : { ...object, stateIndex };
    });
    return new Catalog(this.folder, objects, this.#allowsJournalLoss);
  }

  /** Returns a catalog in which a base needs only its state. */
  allowJournalLoss(): Catalog {
    return new Catalog(this.folder, this.objects, true);
  }

  /** Returns the term of a log entry at which a segment or a base ends. */
  findTerm(index: number): number | undefined {
    const segment = this.log.find(({ last }) => last === index);
    return (segment ?? this.listedBases.find(base => base.index === index))?.term;
  }

  /**
   * Lists the journal objects that the point at `index` can use, if it is replayed from the base at
   * `baseIndex`. The others may lack entries that it shows, or be of another history.
   */
  listJournal(baseIndex: number, index = baseIndex): JournalObject[] {
    return this.listHistory(baseIndex).filter(({ stateIndex }) => stateIndex <= index);
  }

  /** Lists the journal objects that no break separates from the base at `baseIndex`. */
  listHistory(baseIndex: number): JournalObject[] {
    return this.journal.filter(object => {
      const { first = 0, last = 0 } = this.#users.get(object) ?? {};
      return first <= baseIndex && baseIndex <= last;
    });
  }

  /** Whether a break has ended the use of a journal object, for the bases from `baseIndex` on. */
  isSuperseded(object: BackupObject, baseIndex = Infinity): boolean {
    return (this.#users.get(object)?.last ?? Infinity) < baseIndex;
  }

  /** Lists the entries of a base that no journal object holds for the point at `index`. */
  listLostEntries(base: Base, index = base.index): Interval[] {
    const span = { first: base.firstSeq, last: base.lastSeq };
    return listGaps(this.listJournal(base.index, index), span);
  }

  /** Lists the entries that the cluster lacked for a base, and that no journal object has supplied since. */
  listMissingEntries(base: Base): Interval[] {
    return this.#selectMissing(base).flatMap(span => listGaps(this.listJournal(base.index), span));
  }

  listStateParts({ index, id }: Pick<Base, 'index' | 'id'>): BackupObject<'state'>[] {
    return this.#stateParts.filter(part => part.index === index && part.id === id);
  }

  /** Describes the objects that must have existed. A gap that ends at a base is not a loss. */
  listLosses(): string[] {
    // A base's key is never named: the object is intact, and a user might delete it.
    const losses = this.listedBases.flatMap(base =>
      this.#hasState(base)
        ? this.#listUnrestorable(base).map(lost => this.#describeLostEntries(base, lost))
        : [`a part of the state at log entry ${base.index} is missing`],
    );
    const bases = this.listedBases.map(({ index }) => index);
    if (bases.length === 0) return ['every base is missing'];
    let storedIndex = 0;
    for (const { first, last } of this.log) {
      const baseIndex = bases.findLast(index => index < first);
      const nextIndex = Math.max(storedIndex, baseIndex ?? first) + 1;
      if (first > nextIndex) losses.push(`log entries ${nextIndex} to ${first - 1} are missing`);
      storedIndex = Math.max(storedIndex, last);
    }
    return [...new Set(losses)];
  }

  /** Describes what a user must know before a restore, although no object is lost. */
  listWarnings(): string[] {
    if (this.fork === undefined) return [];
    return [
      `a copied or rolled-back cluster was refused after log entry ${this.fork.index}; ` +
        'this target does not have its writes',
    ];
  }

  /** Lists the objects that no point from the base `oldest` on needs. */
  listExpired(oldest: Base): BackupObject[] {
    const keptBases = this.listedBases.filter(({ index }) => index >= oldest.index);
    const firstKeptSeq = keptBases.reduce((seq, base) => Math.min(seq, base.firstSeq), Infinity);
    const lastUsers = new Set([...this.#users.values()].map(({ last }) => last));
    return this.objects.filter(object => {
      if (object.kind === 'journal')
        return object.last < firstKeptSeq || this.isSuperseded(object, oldest.index);
      // A break outlasts the objects that it supersedes, or they would return to use.
      if (object.kind === 'break' && lastUsers.has(object.index - 1)) return false;
      // The next purge compares its base with that of the last one, and then deletes these.
      if (isPurgeInput(object) && object.index === this.purge?.index) return false;
      return object.kind === 'log' ? object.last <= oldest.index : object.index < oldest.index;
    });
  }

  #select<Kind extends ObjectKind>(kind: Kind): BackupObject<Kind>[] {
    return this.objects.filter(
      object => object.kind === kind && !object.isPartial,
    ) as BackupObject<Kind>[];
  }

  #selectMissing({ index }: Base): Interval[] {
    return this.#missing.filter(each => each.index === index);
  }

  /** Entries that the cluster lacked are no loss if the log from a complete base has them. */
  #listUnrestorable(base: Base): Interval[] {
    const range = this.ranges.find(({ bases }) => bases.includes(base));
    const isCovered = range?.bases.some(
      each => each.index <= base.index && this.listLostEntries(each).length === 0,
    );
    return isCovered ? [] : this.listLostEntries(base);
  }

  #describeLostEntries(base: Base, { first, last }: Interval): string {
    const subject = `journal entries ${first} to ${last}`;
    if (findMissing(this.#selectMissing(base), first) > last)
      return `${subject} are missing, because no server could read them`;
    return findMissing(this.listHistory(base.index), first) > last
      ? `${subject} are stored only as they were after a later trim`
      : `${subject} are missing`;
  }

  #hasState(base: Base): boolean {
    return this.listStateParts(base).length === base.parts;
  }

  #hasJournal(base: Base): boolean {
    const known = [...this.listJournal(base.index), ...this.#selectMissing(base)];
    known.sort((a, b) => a.first - b.first);
    return findMissing(known, base.firstSeq) > base.lastSeq;
  }

  #findRanges(): RestorableRange[] {
    const ranges: RestorableRange[] = [];
    for (const { index: first, term: baseTerm, fromMs } of this.bases) {
      if (first <= (ranges.at(-1)?.last ?? -1)) continue;
      const segments = findChain(this.log, first + 1);
      const { last = first, term = baseTerm } = segments.at(-1) ?? {};
      const bases = this.bases.filter(({ index }) => index >= first && index <= last);
      const wallMs = segments.findLast(({ toMs }) => toMs > 0)?.toMs ?? fromMs;
      const toMs = bases.findLast(({ index }) => index === last)?.toMs ?? wallMs;
      ranges.push({ first, last, term, fromMs, toMs, wallMs, bases });
    }
    return ranges;
  }
}

function findUsers(object: JournalObject, breaks: readonly Break[]): Interval {
  const indexes = breaks.filter(each => overlaps(each, object)).map(({ index }) => index);
  return {
    first: indexes.findLast(index => index <= object.stateIndex) ?? 0,
    last: (indexes.find(index => index > object.stateIndex) ?? Infinity) - 1,
  };
}

export const overlaps = (a: Interval, b: Interval): boolean =>
  a.first <= b.last && a.last >= b.first;

export const isPurgeInput = (object: BackupObject): object is BackupObject<'purge' | 'state'> =>
  object.kind === 'purge' || object.kind === 'state';

/** Selects from sorted intervals, which may overlap, those that cover `from` to `through` or to a gap. */
export function findChain<Link extends Interval>(
  intervals: readonly Link[],
  from: number,
  through = Number.POSITIVE_INFINITY,
): Link[] {
  const chain: Link[] = [];
  let next = from;
  for (const interval of intervals) {
    if (interval.first > next || next > through) break;
    if (interval.last < next) continue;
    chain.push(interval);
    next = interval.last + 1;
  }
  return chain;
}

/** Returns the first number from `from` on that none of the sorted intervals holds. */
export const findMissing = (intervals: readonly Interval[], from: number): number =>
  (findChain(intervals, from).at(-1)?.last ?? from - 1) + 1;

/** Lists the parts of a span that none of the sorted intervals holds. */
export const listGaps = (intervals: readonly Interval[], span: Interval): Interval[] =>
  findGaps(toSeqRange(span), intervals.map(toSeqRange)).map(gap => ({
    first: gap.firstSeq,
    last: gap.lastSeq,
  }));

export const sumSizes = (objects: readonly BackupObject[]): number =>
  objects.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);

export const formatTime = (ms: number): string => new Date(ms).toISOString();

/** Describes one range per line, each with the folder that selects its cluster. */
export const describeRanges = (store: ObjectStore, catalogs: readonly Catalog[]): string[] =>
  catalogs.flatMap(catalog =>
    catalog.ranges.map(({ first, last, fromMs, toMs, bases: [base] }) => {
      const missing = (base ? catalog.listMissingEntries(base) : []).map(toSeqRange);
      const exception = missing.length > 0 ? `, except for ${describeEntries(missing)}` : '';
      return `${formatTime(fromMs)} to ${formatTime(toMs)}, log entries ${first} to ${last}, in ${store.name}${catalog.folder}${exception}`;
    }),
  );

export const toSeqRange = ({ first, last }: Interval): SeqRange => ({
  firstSeq: first,
  lastSeq: last,
});

const getFolder = ({ key }: BackupObject): string => key.slice(0, key.indexOf('/') + 1);

const selectFolder = (objects: readonly BackupObject[], folder: string): BackupObject[] =>
  objects.filter(object => getFolder(object) === folder);

const listObjects = async (store: ObjectStore, prefix: string): Promise<BackupObject[]> =>
  (await store.list(prefix)).flatMap(object => parseObject(object) ?? []);
