import { readLocation, requireCatalogs } from '../restore/read-point.ts';
import type { ObjectStore } from '../stores/store.ts';
import type { FillSource } from './fill-journal.ts';

/**
 * Lists the last point of each range of a target: those of the cluster first, and newer ones before
 * older ones. An older range can have entries in its log that no later base has.
 */
export async function listTargetSources(
  store: ObjectStore,
  clusterId: string | undefined,
  report: (message: string) => void,
): Promise<FillSource[]> {
  const catalogs = await requireCatalogs(store);
  const isOwn = ({ folder }: { readonly folder: string }): number =>
    Number(folder === `${clusterId}/`);
  const options = { store, machines: [], report, allowsJournalLoss: true };
  return catalogs
    .toSorted((a, b) => isOwn(b) - isOwn(a))
    .flatMap(catalog =>
      catalog
        .allowJournalLoss()
        .ranges.toReversed()
        .map(
          ({ last: index }): FillSource => ({
            name: `${store.name}${catalog.folder} at log entry ${index}`,
            read: (fromSeq, use) =>
              readLocation({ ...options, fromSeq }, { catalogs, catalog, index }, ({ items }) =>
                use(items),
              ),
          }),
        ),
    );
}
