import { MalformedBytes } from '../../common/codec/byte-reader.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { Entry } from '../../consensus/state/types.ts';
import { StateBuilder } from '../../machines/runtime/encoding/snapshot-records.ts';
import { hashComparableState, Replay } from '../restore/replay.ts';
import type { Source } from '../source/source.ts';
import { requireCluster, summarizeCluster } from '../source/summary.ts';
import { StoreError } from '../stores/store.ts';
import { type Catalog, findChain, sumSizes } from '../target/catalog.ts';
import { type ObjectWriter, objectTargetBytes } from '../target/objects.ts';

export type Verdict = 'same' | 'different' | 'unknown';

/** A backup does not have the memory of a server, so it replays only a small state and log. */
const partsMax = 2;
const replayMaxBytes = partsMax * objectTargetBytes;

/**
 * Compares a range that ends at `endIndex` with a cluster whose log begins right after it. They
 * share no command, so the two logs together must lead to the cluster's state.
 */
export async function compareStates(
  source: Source,
  { store, clusterId }: ObjectWriter,
  catalog: Catalog,
  endIndex: number,
): Promise<Verdict> {
  const range = catalog.allowJournalLoss().ranges.find(({ last }) => last === endIndex);
  const base = range?.bases.at(-1);
  if (range === undefined || base === undefined) return 'unknown';
  const { header, clock } = await summarizeCluster(source, clusterId);
  if (header.position.index === endIndex && clock.wallMs >= range.wallMs)
    return clock.wallMs === range.wallMs ? 'same' : 'different';
  const logBytes = sumSizes(findChain(catalog.log, base.index + 1));
  if (base.parts > partsMax || logBytes > replayMaxBytes) return 'unknown';
  try {
    const cluster = await hashCluster(source, clusterId);
    if (cluster.hash === undefined) return 'unknown';
    const replay = await Replay.load({ store, catalog, base, machines: [] });
    await replay.advance(endIndex);
    return await finishReplay(source, replay, endIndex, cluster);
  } catch (error) {
    if (preventsReplay(error)) return 'unknown';
    throw error;
  }
}

/** An object may be damaged or unreadable, or the servers may be newer than this program. */
const preventsReplay = (error: unknown): boolean =>
  error instanceof StoreError
    ? !error.isTransient
    : error instanceof StartupError || error instanceof MalformedBytes;

type HashedState = { readonly index: number; readonly hash: string | undefined };

async function hashCluster(source: Source, clusterId: string): Promise<HashedState> {
  let result: HashedState = { index: 0, hash: undefined };
  await source.readBase(1, async ({ header, items }) => {
    requireCluster(header, clusterId);
    const builder = new StateBuilder();
    let sizeBytes = 0;
    for await (const item of items) {
      if (item.type !== 'record') break;
      sizeBytes += item.bytes.length;
      if (sizeBytes > replayMaxBytes) return;
      builder.add(item.bytes);
    }
    result = { index: header.position.index, hash: hashComparableState(builder.finish()) };
  });
  return result;
}

async function finishReplay(
  source: Source,
  replay: Replay,
  afterIndex: number,
  cluster: HashedState,
): Promise<Verdict> {
  for (let index = afterIndex; index < cluster.index;) {
    const entries = (await source.readLog(index)).entries.slice(0, cluster.index - index);
    if (entries.length === 0) return 'unknown';
    for (const entry of entries) replay.apply(entry as Entry);
    index += entries.length;
  }
  const hash = replay.hash();
  if (hash === undefined) return 'unknown';
  return hash === cluster.hash ? 'same' : 'different';
}
