import { StartupError } from '../../../common/errors/startup-error.ts';
import type { DecodedBackup } from '../../../storage/snapshot/backup-file.ts';
import { type Base, Catalog, describeRanges, formatTime } from './catalog.ts';
import { DamagedObjectError } from './objects.ts';
import { type Point, Replay, type ReplayInput } from './replay.ts';
import type { ObjectStore } from './store.ts';

export type ReaderOptions = Pick<ReplayInput, 'store' | 'machines'> & {
  readonly report: (message: string) => void;
};

/**
 * Calls `save` with the cluster's data at a point, by default the newest. After a damaged object,
 * it starts over if other objects lead to the same point. It never settles for another point.
 */
export async function readPoint<Result>(
  options: ReaderOptions,
  requested: Point,
  save: (backup: DecodedBackup) => Promise<Result>,
): Promise<Result> {
  const { store, report } = options;
  let catalog = selectCluster(store, await requireCatalogs(store), requested);
  const point = isNewest(requested) ? { index: catalog.lastIndex } : requested;
  for (;;) {
    const base = findBase(catalog, point);
    if (base === undefined) throw notStoredError(store, [catalog], point);
    try {
      report(`replaying the log from the base at entry ${base.index}`);
      const replay = await Replay.load({ ...options, catalog, base });
      await replay.advance(point);
      if (replay.verifiedIndex !== undefined)
        report(`the state hash equals the cluster's at log entry ${replay.verifiedIndex}`);
      return await save(await replay.toBackup());
    } catch (error) {
      if (!(error instanceof DamagedObjectError)) throw error;
      report(error.message);
      catalog = catalog.without(new Set([error.key]));
    }
  }
}

export async function requireCatalogs(store: ObjectStore): Promise<Catalog[]> {
  const catalogs = await Catalog.readAll(store);
  if (catalogs.length > 0) return catalogs;
  throw new StartupError(`${store.name} holds no backup; pass the target of "gossip-raft backup"`);
}

const isNewest = ({ index, atMs }: Point): boolean => (index ?? atMs) === undefined;

/** Never guesses: the newest data in a target may be that of a test cluster or of an empty one. */
function selectCluster(store: ObjectStore, catalogs: readonly Catalog[], point: Point): Catalog {
  const matches = catalogs.filter(catalog => isNewest(point) || findBase(catalog, point));
  const [match] = matches;
  if (match === undefined) throw notStoredError(store, catalogs, point);
  if (matches.length === 1) return match;
  const problem = `${store.name} holds ${matches.length} clusters; pass the folder of one as the target:`;
  throw new StartupError([problem, ...describeRanges(store, matches)].join('\n  '));
}

function findBase({ ranges }: Catalog, { index, atMs = 0 }: Point): Base | undefined {
  return ranges
    .filter(({ last, toMs }) => (index === undefined ? atMs <= toMs : index <= last))
    .flatMap(({ bases }) => bases)
    .findLast(base => (index === undefined ? base.fromMs <= atMs : base.index <= index));
}

function notStoredError(
  store: ObjectStore,
  catalogs: readonly Catalog[],
  { index, atMs = 0 }: Point,
): StartupError {
  const earlier = catalogs
    .flatMap(({ ranges }) => ranges)
    .sort((a, b) => a.toMs - b.toMs)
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
