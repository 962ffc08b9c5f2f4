import { StartupError } from '../../common/errors/startup-error.ts';
import type { ObjectStore } from '../stores/store.ts';
import { type Base, Catalog, describeRanges, formatTime } from '../target/catalog.ts';
import { DamagedObjectError } from '../target/objects.ts';
import { type Crossing, findTime } from './find-time.ts';
import { Replay, type ReplayInput, type RestoredPoint } from './replay.ts';
import { LaterHoleError } from './unnamed-holes.ts';

/** A log index, or a time by the leader's clock. Without either, the newest point. */
export type Point = { readonly index?: number | undefined; readonly atMs?: number | undefined };

export type ReaderOptions = Pick<ReplayInput, 'store' | 'machines' | 'fromSeq'> & {
  readonly report: (message: string) => void;
  /** Restores a point although journal objects are damaged or missing. */
  readonly allowsJournalLoss?: boolean | undefined;
};

/** A stored point, and all the clusters of its target. */
export type Location = {
  readonly catalogs: readonly Catalog[];
  readonly catalog: Catalog;
  readonly index: number;
};

/**
 * Calls `save` with the cluster's data at a point. After a damaged object,
 * it starts over if other objects lead to the same point. It never settles for another point.
 */
export async function readLocation<Result>(
  options: ReaderOptions,
  { index, catalog: listed }: Location,
  save: (backup: RestoredPoint) => Promise<Result>,
): Promise<Result> {
  const { report } = options;
  const warn = (warning: string): void => report(`warning: ${warning}`);
  listed.listWarnings().forEach(warn);
  const damagedKeys = new Set<string>();
  const stateIndexes = new Map<string, number>();
  for (let catalog = listed; ;) {
    const base = findBase(catalog, index) ?? findIncompleteBase(options, catalog, index);
    try {
      report(`replaying the log from the base at entry ${base.index}`);
      const replay = await Replay.load({ ...options, catalog, base });
      await replay.advance(index);
      if (replay.verifiedIndex !== undefined)
        report(`the state hash equals the cluster's at log entry ${replay.verifiedIndex}`);
      const backup = await replay.toBackup();
      const result = await save(backup);
      backup.warnings.forEach(warn);
      return result;
    } catch (error) {
      if (!(error instanceof DamagedObjectError)) throw error;
      report(error.message);
      if (error instanceof LaterHoleError) stateIndexes.set(error.key, index + 1);
      else damagedKeys.add(error.key);
      // A running backup may have replaced the object by one that the last listing lacks.
      catalog = (await Catalog.read(options.store, catalog.folder))
        .without(damagedKeys)
        .withStateIndexes(stateIndexes);
    }
  }
}

export async function requireCatalogs(store: ObjectStore): Promise<Catalog[]> {
  const catalogs = await Catalog.readAll(store);
  if (catalogs.length > 0) return catalogs;
  throw new StartupError(`${store.name} holds no backup; pass the target of "gossip-raft backup"`);
}

/** Never guesses: the newest data in a target may be that of a test cluster or of an empty one. */
export function requireOneCluster(store: ObjectStore, catalogs: readonly Catalog[]): Catalog {
  const [only] = catalogs;
  if (only !== undefined && catalogs.length === 1) return only;
  const problem = `${store.name} holds ${catalogs.length} clusters; pass the folder of one as the target:`;
  throw new StartupError([problem, ...describeRanges(store, catalogs)].join('\n  '));
}

/** Throws a StartupError unless exactly one cluster of the target has the point. */
export async function locatePoint(options: ReaderOptions, point: Point): Promise<Location> {
  const { store } = options;
  const { index, atMs } = point;
  const catalogs = await requireCatalogs(store);
  if (atMs !== undefined) return { catalogs, ...(await locateTime(options, catalogs, atMs)) };
  const matches = catalogs.filter(
    catalog => index === undefined || listBases(catalog, index).length > 0,
  );
  if (matches.length === 0) throw notStoredError(store, catalogs, point);
  const catalog = requireOneCluster(store, matches);
  return { catalogs, catalog, index: index ?? catalog.lastIndex };
}

async function locateTime(options: ReaderOptions, catalogs: readonly Catalog[], atMs: number) {
  const { store } = options;
  const matches = [];
  for (const catalog of catalogs) {
    const match = await findTime(options, catalog.allowJournalLoss(), atMs);
    if (match.crossings.some(({ kind }) => kind !== 'gap')) matches.push({ ...match, catalog });
  }
  const [match] = matches;
  if (match === undefined) throw notStoredError(store, catalogs, { atMs });
  const catalog = requireOneCluster(
    store,
    matches.map(({ catalog }) => catalog),
  );
  if (match.index !== undefined) return { catalog, index: match.index };
  const problem =
    `the leader's clock has moved back, so ${formatTime(atMs)} does not identify one point of ` +
    `${store.name}; check these with --list, and pass one instead of --at:`;
  throw new StartupError([problem, ...match.crossings.map(describeCrossing)].join('\n  '));
}

const crossingTexts = {
  shown: 'current',
  skipped: 'before the clock stepped',
  election: 'before a change of leader',
  gap: 'before a gap',
};

const describeCrossing = ({ index, kind, fromMs, toMs }: Crossing): string =>
  `--index ${index}: ${crossingTexts[kind]} from ${formatTime(fromMs)} to ${formatTime(toMs)}`;

/** Lists the bases from which the stored log leads to an index, oldest first. */
const listBases = (catalog: Catalog, index: number): Base[] =>
  catalog
    .allowJournalLoss()
    .ranges.flatMap(({ last, bases }) =>
      bases.filter(base => base.index <= index && index <= last),
    );

const findBase = (catalog: Catalog, index: number): Base | undefined =>
  listBases(catalog, index).findLast(base => catalog.listLostEntries(base, index).length === 0);

/** Takes the oldest base, because the log after it has a second copy of the journal entries. */
function findIncompleteBase(
  { store, allowsJournalLoss }: ReaderOptions,
  catalog: Catalog,
  index: number,
): Base {
  const [base] = listBases(catalog, index);
  if (base !== undefined && allowsJournalLoss) return base;
  const { message } = notStoredError(store, [catalog], { index });
  const advice = '\nto restore everything but the lost journal entries, pass --allow-journal-loss';
  throw new StartupError(base === undefined ? message : message + advice);
}

function notStoredError(
  store: ObjectStore,
  catalogs: readonly Catalog[],
  { index, atMs = 0 }: Point,
): StartupError {
  const earlier = catalogs
    .flatMap(({ ranges }) => ranges)
    .sort((a, b) => (index === undefined ? a.toMs - b.toMs : a.last - b.last))
    .findLast(({ last, toMs }) => (index === undefined ? toMs < atMs : last < index));
  const ranges = describeRanges(store, catalogs);
  const advice =
    atMs > Date.now()
      ? 'that time is in the future (a time without Z or an offset is local)'
      : earlier && `the last stored point before it is --index ${earlier.last}`;
  const clauses = [
    `cannot restore ${index === undefined ? formatTime(atMs) : `log entry ${index}`} from ${store.name}`,
    ...catalogs.flatMap(catalog => catalog.listLosses()),
    ...(advice === undefined ? [] : [advice]),
    ranges.length > 0 ? 'these ranges are stored:' : 'no range is complete',
  ];
  return new StartupError([clauses.join('; '), ...ranges].join('\n  '));
}
