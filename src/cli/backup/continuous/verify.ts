import pLimit from 'p-limit';
import { StartupError } from '../../../common/errors/startup-error.ts';
import { Catalog, type RestorableRange } from './catalog.ts';
import { concurrentRequestsMax, DamagedObjectError, readObject } from './objects.ts';
import type { ReaderOptions } from './read-point.ts';
import { Replay } from './replay.ts';
import { StoreError } from './store.ts';

const attemptsMax = 3;

/** Reads every object and replays every range. Returns the problems, and the intact objects. */
export async function verifyCatalog(options: ReaderOptions, listed: Catalog) {
  for (let [catalog, attempt] = [listed, 1]; ; attempt += 1) {
    const result = await verifyListing(options, catalog);
    if (result.problems.length === 0 || attempt === attemptsMax) return result;
    // Objects that a running backup has pruned meanwhile are not lost.
    const current = await Catalog.read(options.store, catalog.folder);
    const keys = new Set(current.objects.map(({ key }) => key));
    const hasAll = catalog.objects.every(({ key, isPartial }) => isPartial || keys.has(key));
    if (hasAll && listBaseKeys(current) === listBaseKeys(catalog)) return result;
    catalog = current;
  }
}

/** Says what to do about a target with problems, given its intact objects. */
export function adviseRepair(catalog: Catalog): string {
  const lacksJournal = catalog.allowJournalLoss().bases.length > catalog.bases.length;
  return [
    'if the cluster still runs, move any object named as damaged out of the target, and run "gossip-raft backup" on the target',
    'keep the bases and all other objects that are not named as damaged',
    ...(lacksJournal
      ? [
          'if the cluster is lost, --allow-journal-loss restores everything but the missing journal entries',
        ]
      : []),
    'a loss that the cluster cannot replace is reported until --keep has deleted its period',
  ].join('\n  ');
}

const listBaseKeys = ({ bases }: Catalog): string => bases.map(({ key }) => key).join();

async function verifyListing(options: ReaderOptions, listed: Catalog) {
  const problems: string[] = [];
  const damagedKeys = new Set<string>();
  // A fork object works by its key alone, and removing it as damaged would end the refusal.
  const objects = listed.objects.filter(({ kind, isPartial }) => !isPartial && kind !== 'fork');
  await pLimit(concurrentRequestsMax).map(objects, async object => {
    await readObject(options.store, object).catch(error => {
      if (!(error instanceof DamagedObjectError)) throw error;
      problems.push(error.message);
      damagedKeys.add(error.key);
    });
  });
  const catalog = listed.without(damagedKeys);
  for (const loss of catalog.listLosses()) problems.push(loss);
  for (const range of catalog.ranges) {
    await replayRange(options, catalog, range).catch(error => {
      if (!(error instanceof StartupError) || error instanceof StoreError) throw error;
      problems.push(error.message);
    });
  }
  return { catalog, problems, warnings: listed.listWarnings() };
}

/** Checks that each base and the log lead to the next base. It goes backwards, to hold one state. */
async function replayRange(
  options: ReaderOptions,
  catalog: Catalog,
  range: RestorableRange,
): Promise<void> {
  let next: { index: number; hash: string | undefined } = { index: range.last, hash: undefined };
  for (const base of range.bases.toReversed()) {
    const replay = await Replay.load({ ...options, catalog, base });
    const hash = replay.hash();
    await replay.advance(next.index);
    replay.requireHash(next.hash);
    next = { index: base.index, hash };
  }
}
