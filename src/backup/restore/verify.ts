import pLimit from 'p-limit';
import { StartupError } from '../../common/errors/startup-error.ts';
import { StoreError } from '../stores/store.ts';
import { type Base, Catalog, type RestorableRange } from '../target/catalog.ts';
import { decodeBatches } from '../target/journal-object.ts';
import { concurrentRequestsMax, DamagedObjectError, readObject } from '../target/objects.ts';
import { RollbackFinder } from './concealed-rollback.ts';
import type { ReaderOptions } from './read-point.ts';
import { Replay } from './replay.ts';
import { listHoleEdges } from './unnamed-holes.ts';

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
  const lacksJournal = catalog
    .allowJournalLoss()
    .bases.some(base => catalog.listLostEntries(base).length > 0);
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
  // A fork and a break work by their keys alone, and removing one as damaged would end its effect.
  const objects = listed.objects.filter(
    ({ kind, isPartial }) => !isPartial && kind !== 'fork' && kind !== 'break',
  );
  const unnamedHoles = new Map<string, number[]>();
  await pLimit(concurrentRequestsMax).map(objects, async object => {
    try {
      if (object.kind !== 'journal' || object.stateIndex > 0)
        await readObject(options.store, object);
      else
        unnamedHoles.set(
          object.key,
          listHoleEdges(decodeBatches(await readObject(options.store, object))),
        );
    } catch (error) {
      if (!(error instanceof DamagedObjectError)) throw error;
      problems.push(error.message);
      damagedKeys.add(error.key);
    }
  });
  const intact = listed.without(damagedKeys);
  const warnings = listed.listWarnings();
  const stateIndexes = new Map<string, number>();
  const checkJournal = (replay: Replay, { index }: Base): void => {
    const journal = replay.openJournal();
    warnings.push(...journal.warnings);
    for (const [key, edges] of unnamedHoles)
      if (journal.findShownEntry(edges) !== undefined)
        stateIndexes.set(key, Math.max(index + 1, stateIndexes.get(key) ?? 0));
  };
  const rollbacks = new RollbackFinder(intact);
  for (const range of intact.ranges) {
    const checkBase = (replay: Replay, base: Base): void => {
      checkJournal(replay, base);
      rollbacks.add(range, base, replay.batches);
    };
    await replayRange(options, intact, range, checkBase).catch(error => {
      if (!(error instanceof StartupError) || error instanceof StoreError) throw error;
      problems.push(error.message);
    });
  }
  const catalog = intact.withStateIndexes(stateIndexes);
  return {
    catalog: catalog.without(rollbacks.mixedBaseKeys),
    problems: problems.concat(rollbacks.problems, catalog.listLosses()),
    warnings,
  };
}

/** Checks that each base and the log lead to the next base. It goes backwards, to hold one state. */
async function replayRange(
  options: ReaderOptions,
  catalog: Catalog,
  range: RestorableRange,
  onBase: (replay: Replay, base: Base) => void,
): Promise<void> {
  let next: { index: number; hash: string | undefined } = { index: range.last, hash: undefined };
  for (const base of range.bases.toReversed()) {
    const replay = await Replay.load({ ...options, catalog, base });
    onBase(replay, base);
    const hash = replay.hash();
    await replay.advance(next.index);
    replay.requireHash(next.hash);
    next = { index: base.index, hash };
  }
}
