import { readEntries } from '../../backup/restore/read-entries.ts';
import {
  type Location,
  locatePoint,
  type Point,
  type ReaderOptions,
  readLocation,
} from '../../backup/restore/read-point.ts';
import { Replay, type RestoredPoint } from '../../backup/restore/replay.ts';
import type { Base, Catalog } from '../../backup/target/catalog.ts';
import { DamagedObjectError } from '../../backup/target/objects.ts';
import { isSuccessor } from '../../common/cluster-lineage.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { listValues } from '../../machines/auth/state.ts';
import type { AccessChange } from '../../security/access-record.ts';
import type { Revocation } from '../../security/revocation-file.ts';
import { listRevokedTokens, listRights } from '../../server/security/rights.ts';
import type { BackupHeader } from '../../storage/snapshot/backup-file.ts';

/** The revocations that a continuous backup has stored after a point. */
export type LaterRevocations = {
  /** The time of the newest point that was read, by the leader's clock. */
  readonly untilMs: number;
  readonly rights: readonly AccessChange[];
  readonly certificates: readonly Revocation[];
};

/** The header of a backup file, which `restore --out` extends. */
export type PointHeader = BackupHeader & { readonly laterRevocations?: LaterRevocations };

type Access = Replay['access'];
/** A part of one cluster's history. Without `first`, it begins at the restored point. */
type Period = { readonly first?: Access; readonly last: Access };

/**
 * Calls `save` with the cluster's data at a point, by default the newest. The header has the
 * revocations of the target's later points.
 */
export async function readPointWithRevocations<Result>(
  options: ReaderOptions,
  point: Point,
  save: (backup: RestoredPoint & { readonly header: PointHeader }) => Promise<Result>,
): Promise<Result> {
  const location = await locatePoint(options, point);
  // These replays come first, so that only one state is in memory at a time.
  const periods = await readLaterPeriods(options, location);
  return readLocation(options, location, backup => {
    if (periods.length === 0 || backup.auth.users.size === 0) return save(backup);
    const laterRevocations = listRevocations(backup, periods);
    return save({ ...backup, header: { ...backup.header, laterRevocations } });
  });
}

async function readLaterPeriods(
  options: ReaderOptions,
  { catalogs, catalog, index }: Location,
): Promise<Period[]> {
  const periods: Period[] = [];
  const newest = index < catalog.lastIndex ? await readNewest(options, catalog) : undefined;
  if (newest !== undefined && newest.index > index) periods.push({ last: newest });
  const clusterId = getClusterId(catalog);
  // A successor may stem from an earlier point, so it has not revoked every right that it lacks.
  for (const other of catalogs.filter(each => isSuccessor(getClusterId(each), clusterId))) {
    const { bases } = other.allowJournalLoss();
    const first = await readAccess(options, other, bases, base => base.index);
    const last = await readNewest(options, other);
    if (first && last) periods.push({ first, last });
  }
  return periods;
}

const getClusterId = ({ folder }: Catalog): string => folder.slice(0, -1);

function readNewest(options: ReaderOptions, catalog: Catalog): Promise<Access | undefined> {
  const { bases, ranges } = catalog.allowJournalLoss();
  const findEnd = ({ index }: Base): number => ranges.find(({ last }) => last >= index)?.last ?? 0;
  return readAccess(options, catalog, bases.toReversed(), findEnd);
}

/**
 * Replays the log from the first readable one of `bases`, as far as it can. Damage to later points
 * must not fail the restore of an earlier one.
 */
async function readAccess(
  options: ReaderOptions,
  catalog: Catalog,
  bases: readonly Base[],
  findEnd: (base: Base) => number,
): Promise<Access | undefined> {
  for (const base of bases) {
    const input = { ...options, catalog, base };
    let replay: Replay | undefined;
    try {
      options.report(`reading later revocations, from the base at entry ${base.index}`);
      replay = await Replay.load(input);
      for await (const entry of readEntries(input, findEnd(base))) replay.apply(entry);
    } catch (error) {
      if (!(error instanceof DamagedObjectError || error instanceof StartupError)) throw error;
      options.report(`warning: later revocations may be missing: ${error.message}`);
    }
    if (replay !== undefined) return replay.access;
  }
  return undefined;
}

function listRevocations(
  { auth: restored, header }: RestoredPoint,
  periods: readonly Period[],
): LaterRevocations {
  const { clusterId = '' } = header;
  const restoredRights = listRights(restored, 0);
  const rights = periods.flatMap(({ first, last: { auth } }) => {
    const [before, after] = [listRights(first?.auth ?? restored, 0), listRights(auth, 0)];
    return [...new Set([...before.keys(), ...listRevokedTokens(auth)])]
      .filter(right => restoredRights.has(right) && !after.has(right))
      .map(right => ({ right, isRevoked: true, clusterId, revision: auth.revision }));
  });
  const certificates = periods
    .flatMap(({ last }) => listValues(last.auth.certificates))
    .filter(({ serial, isRevoked }) => isRevoked && !restored.certificates.get(serial)?.isRevoked)
    .map(({ serial, name, expiresAtMs }) => ({ serial, name, expiresAtMs }));
  return { untilMs: Math.max(...periods.map(({ last }) => last.wallMs)), rights, certificates };
}
