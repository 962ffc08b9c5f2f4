import { truncateUtf8 } from '../../common/codec/byte-string.ts';
import type { Operation, OperationResult, QueryResult } from '../../machines/runtime/registry.ts';
import type { ClaimRequest, ClaimResult } from '../../machines/services/volumes/claims.ts';
import {
  describeVolume,
  getVolumeKey,
  type Volume,
  type VolumeMove,
  volumeMessageMaxBytes,
  volumesPerUnitMax,
} from '../../machines/services/volumes/volume.ts';
import type { Driver, InstanceSpec } from '../spec/driver.ts';
import { hasMounts, withVolumes } from './instance-volumes.ts';
import type { VolumeStore } from './volume-store.ts';

export type VolumeBackend = {
  /** Returns this node's volumes and all moves, as of every earlier read and write of the agent. */
  listVolumes(): Promise<QueryResult<'services.volumes'>>;
  /** Rejects or returns undefined if the operation may not have been applied. */
  submit(operation: Operation): Promise<OperationResult | undefined>;
};

export type VolumeManagerOptions = {
  readonly node: string;
  readonly backend: VolumeBackend;
  readonly store: VolumeStore;
  readonly wait: (ms: number) => Promise<unknown>;
};

type Copy = { attempt: number; readonly abortController: AbortController };

const retryDelayMs = 500;

/**
 * The agent's part in keeping data with its service: it claims volumes before a start, copies those
 * that move to this node, and deletes the copies that the cluster has discarded.
 */
export class VolumeManager {
  readonly #options: VolumeManagerOptions;
  /** Copies in progress, by deployment. */
  readonly #copies = new Map<string, Copy>();
  #removedCopies = new Set<string>();
  #isPolling = false;

  constructor(options: VolumeManagerOptions) {
    this.#options = options;
  }

  /**
   * Wraps a driver so that it starts instances on their current volumes. `usesStore` says whether
   * the driver's volumes are those of the store.
   */
  wrapDriver(driver: Driver, usesStore: boolean): Driver {
    return {
      checkAvailability: () => driver.checkAvailability(),
      version: () => driver.version(),
      listRunning: () => driver.listRunning(),
      start: async (spec, signal) =>
        driver.start(await this.#attach(spec, usesStore, signal), signal),
    };
  }

  /** Acts on the cluster's current state. Call it periodically and after changes. */
  async poll(): Promise<void> {
    if (this.#isPolling) return;
    this.#isPolling = true;
    try {
      const { volumes, moves } = await this.#options.backend.listVolumes();
      this.#updateCopies(moves);
      await this.#removeDiscarded(volumes);
    } finally {
      this.#isPolling = false;
    }
  }

  close(): void {
    for (const { abortController } of this.#copies.values()) abortController.abort();
  }

  async #attach(
    spec: InstanceSpec,
    usesStore: boolean,
    signal: AbortSignal,
  ): Promise<InstanceSpec> {
    const { store } = this.#options;
    const imageVolumes = usesStore ? await store.listImageVolumes(spec, signal) : [];
    const mountsAny = imageVolumes.length > 0 || hasMounts(spec);
    if (!mountsAny && !(usesStore && (await this.#retry(() => this.#hasImageVolume(spec), signal))))
      return spec;
    if (imageVolumes.length > volumesPerUnitMax)
      throw new Error(`its images declare more than ${volumesPerUnitMax} volumes`);
    const request = { instance: spec.instance, epoch: spec.epoch, imageVolumes };
    const { refusal, volumes } = await this.#retry(() => this.#claim(request), signal);
    if (refusal !== undefined) throw new Error(refusal);
    for (const volume of volumes) if (usesStore && volume.isMovable) await store.prepare(volume);
    signal.throwIfAborted();
    return mountsAny ? withVolumes(spec, imageVolumes, volumes) : spec;
  }

  /**
   * An earlier image may have declared a volume. The cluster counts that as used once the instance
   * runs, so the agent must create it, for example after a move without its data.
   */
  async #hasImageVolume({ deployment, replica }: InstanceSpec): Promise<boolean> {
    const { volumes } = await this.#options.backend.listVolumes();
    return volumes.some(
      volume =>
        volume.kind === 'image' && volume.deployment === deployment && volume.replica === replica,
    );
  }

  async #claim(request: ClaimRequest): Promise<ClaimResult> {
    const { backend } = this.#options;
    const result = await backend.submit({ op: 'services.claimVolumes', ...request });
    if (result?.op !== 'services.claimVolumes') throw new Error('the claim was not applied');
    return result;
  }

  /** Repeats a request to the cluster, which fails while there is no leader. */
  async #retry<Result>(send: () => Promise<Result>, signal: AbortSignal): Promise<Result> {
    for (;;) {
      signal.throwIfAborted();
      try {
        return await send();
      } catch {
        await this.#options.wait(retryDelayMs);
      }
    }
  }

  #updateCopies(moves: readonly VolumeMove[]): void {
    const incomingMoves = moves.filter(
      ({ to, phase }) => to === this.#options.node && phase === 'copying',
    );
    for (const [deployment, { attempt, abortController }] of this.#copies) {
      const move = incomingMoves.find(incoming => incoming.deployment === deployment);
      if (move === undefined || (attempt > 0 && move.attempt > attempt)) abortController.abort();
    }
    for (const { deployment } of incomingMoves) {
      if (this.#copies.has(deployment)) continue;
      const copy = { attempt: 0, abortController: new AbortController() };
      this.#copies.set(deployment, copy);
      // If the attempt could not begin, the next poll tries again.
      this.#copy(deployment, copy)
        .catch(() => undefined)
        .finally(() => this.#copies.delete(deployment));
    }
  }

  async #copy(deployment: string, copy: Copy): Promise<void> {
    const { backend, node } = this.#options;
    const { signal } = copy.abortController;
    const result = await backend.submit({ op: 'services.beginCopy', deployment, node });
    if (result?.op !== 'services.beginCopy' || result.move === undefined) return;
    const { attempt } = result.move;
    copy.attempt = attempt;
    const error = await this.#receiveAll(result.move, signal);
    await this.#retry(async () => {
      const outcome = await backend.submit({
        op: 'services.finishCopy',
        deployment,
        attempt,
        error,
      });
      if (outcome === undefined) throw new Error('the result was not applied');
    }, signal);
  }

  /** Returns why the copy failed, if it did. */
  async #receiveAll(move: VolumeMove, signal: AbortSignal): Promise<string | undefined> {
    for (const [index, { source }] of move.transfers.entries()) {
      try {
        await this.#options.store.receive(move, index, signal);
      } catch (error) {
        const message = `cannot copy the ${describeVolume(source)}: ${(error as Error).message}`;
        return truncateUtf8(message, volumeMessageMaxBytes);
      }
    }
    return undefined;
  }

  async #removeDiscarded(volumes: readonly Volume[]): Promise<void> {
    const { node, store } = this.#options;
    const removedCopies = new Set<string>();
    for (const volume of volumes) {
      for (const copy of volume.discarded.filter(discarded => discarded.node === node)) {
        const key = `${getVolumeKey(volume)} ${copy.generation}`;
        // An aborted attempt may still be writing, and would create the volume again.
        const isRemoved =
          this.#removedCopies.has(key) ||
          (!this.#copies.has(volume.deployment) &&
            (await store.remove({ ...volume, ...copy }).then(
              () => true,
              () => false,
            )));
        if (isRemoved) removedCopies.add(key);
      }
    }
    this.#removedCopies = removedCopies;
  }
}
