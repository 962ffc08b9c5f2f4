import type { NodeId } from '../../consensus/state/types.ts';
import { type ArchivedBatch, isHole } from '../../formats/journal-batch.ts';
import type { Archive } from '../../host/core/environment.ts';
import { findSentHolesState } from '../../host/journal/holes-state.ts';
import type { Random } from '../core/random.ts';
import type { Environment, PeerData, ProcessLifetime } from './environment.ts';

/** A download fails after this many election timeouts without a batch. */
const idleTimeoutsMax = 10;

export type Connection = {
  readonly lifetime: ProcessLifetime;
  readonly env: Environment;
  readonly random: Random;
  readonly receiver: NodeId;
  /** The receiver's archive. */
  readonly archive: Archive;
  readonly source: NodeId;
  readonly peer: PeerData;
  /** Called with the size of each batch. It can throw to end the download. */
  readonly onBatch: (bytes: number) => void;
};

/** Carries a peer's batches to the receiver, one by one, until a fault ends the connection. */
export async function* download(
  batches: AsyncIterable<ArchivedBatch>,
  connection: Connection,
): AsyncGenerator<ArchivedBatch> {
  const { lifetime, env, random, receiver, source, peer } = connection;
  const { timings, storage } = env.options;
  const assertAgrees = peer.repair.createGuard();
  const iterator = batches[Symbol.asyncIterator]();
  let [isEnded, receivedAtMs] = [false, env.now()];
  const close = (): void => {
    isEnded = true;
    env.flushPromises();
    iterator.return?.().catch(() => undefined);
  };
  const isCut = (): boolean => peer.lifetime.hasExited || !env.network.canDial(receiver, source);
  // A source that has crashed or is paused never answers.
  const watch = async (): Promise<never> => {
    const idleMaxMs = idleTimeoutsMax * timings.electionTimeoutMs;
    do await lifetime.resolveAfter(timings.heartbeatIntervalMs, () => undefined);
    while (!isEnded && !isCut() && env.now() - receivedAtMs < idleMaxMs);
    throw new Error(`${source} sent no data`);
  };
  const broken = watch();
  broken.catch(() => undefined);
  lifetime.onExit(close);
  try {
    for (;;) {
      const { done, value: batch } = await Promise.race([iterator.next(), broken]);
      assertAgrees();
      if (isCut()) throw new Error(`${source} cannot be reached`);
      if (done === true) return;
      const holesState = isHole(batch) ? findSentHolesState(peer.sources) : undefined;
      if (holesState !== undefined) await connection.archive.raiseHolesState(holesState);
      if (storage !== undefined)
        await lifetime.resolveAfter(random.next() * storage.downloadMsPerBatch, () => undefined);
      receivedAtMs = env.now();
      connection.onBatch(batch.data.length);
      yield batch;
    }
  } finally {
    close();
  }
}
