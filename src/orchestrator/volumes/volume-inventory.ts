import { truncateUtf8 } from '../../common/codec/byte-string.ts';
import { reportedCopiesMax } from '../../machines/services/volumes/inventory-operations.ts';
import {
  getCopyKey,
  type ReportedCopy,
  type StoredCopy,
  toCopyId,
} from '../../machines/services/volumes/stored-copy.ts';
import { isHostData, volumeMessageMaxBytes } from '../../machines/services/volumes/volume.ts';
import { getEngineMessage } from '../drivers/container/container-engine.ts';
import type { VolumeBackend } from './volume-manager.ts';

export type KnownCopy = Pick<ReportedCopy, 'deployment' | 'name' | 'replica' | 'generation'>;
export type FoundCopy = KnownCopy & Pick<ReportedCopy, 'engineName'>;

/** The copies that one driver holds for this node. */
export type CopyStore = {
  /** `knownCopies` identify those whose engine name cannot be parsed. The first match counts. */
  list(knownCopies: readonly KnownCopy[]): Promise<readonly FoundCopy[]>;
  /** Returns sizes in bytes by engine name, as far as they are available. */
  measure(): Promise<ReadonlyMap<string, number>>;
  /** Deletes a copy, if it exists. Its `engineName` may be ''. */
  remove(copy: FoundCopy): Promise<void>;
};

export type InventoryBackend = VolumeBackend & {
  listStoredCopies(): Promise<readonly StoredCopy[]>;
};

type InventoryOptions = {
  readonly node: string;
  readonly driver: string;
  readonly backend: InventoryBackend;
  readonly store: CopyStore;
  readonly now?: () => number;
};

const scanIntervalMs = 30_000;
const deleteRetryMs = 2000;
const measureIntervalMinMs = 60_000;
/** Measuring walks every file, so the pause after it is at least this many times its duration. */
const measurePauseFactor = 100;

/**
 * Reports the copies on this node to the cluster, and deletes those that a user has asked to delete.
 * The absence of a record is never a reason to delete: a restored cluster lacks the newest ones.
 */
export class VolumeInventory {
  readonly #options: Required<InventoryOptions>;
  #isPolling = false;
  #scannedState: string | undefined;
  #nextScanAtMs = 0;
  #sizes: ReadonlyMap<string, number> = new Map();
  #measuredState: string | undefined;
  #nextMeasureAtMs = 0;
  #isMeasuring = false;

  constructor(options: InventoryOptions) {
    this.#options = { now: () => performance.now(), ...options };
  }

  /** Scans the store if the cluster's state has changed or a scan is due. Call it periodically. */
  async poll(): Promise<void> {
    if (this.#isPolling) return;
    this.#isPolling = true;
    try {
      await this.#scanIfDue();
    } finally {
      this.#isPolling = false;
    }
  }

  async #scanIfDue(): Promise<void> {
    const { node, driver, backend, store, now } = this.#options;
    const stored = (await backend.listStoredCopies()).filter(copy => copy.driver === driver);
    const { volumes } = await backend.listVolumes();
    const records = volumes.filter(
      volume => volume.node === node && volume.driver === driver && !isHostData(volume),
    );
    const state = JSON.stringify([stored, records]);
    if (state === this.#scannedState && now() < this.#nextScanAtMs) return;
    this.#scannedState = state;
    const deletions = stored.filter(({ isDeleting }) => isDeleting);
    const discardedKeys = new Set(
      volumes.flatMap(volume =>
        volume.discarded.map(copy => getCopyKey({ ...toCopyId(volume), ...copy })),
      ),
    );
    const expectsChange = stored.some(
      copy => copy.isDeleting || discardedKeys.has(getCopyKey(copy)),
    );
    this.#nextScanAtMs = now() + (expectsChange ? deleteRetryMs : scanIntervalMs);
    const errors = await this.#deleteAll(deletions);
    const found = await store.list([...records.map(toCopyId), ...stored]);
    if (found.length > 0) {
      const usedNames = records.filter(({ isUsed }) => isUsed).map(({ name }) => name);
      this.#measureIfDue(JSON.stringify([found, usedNames]));
    }
    await this.#report(stored, found, errors);
  }

  /** Returns the errors by copy key. One failure does not end the deletion of the other copies. */
  async #deleteAll(copies: readonly StoredCopy[]): Promise<ReadonlyMap<string, string>> {
    const errors = new Map<string, string>();
    for (const copy of copies) {
      try {
        await this.#options.store.remove(copy);
      } catch (error) {
        errors.set(getCopyKey(copy), truncateUtf8(getEngineMessage(error), volumeMessageMaxBytes));
      }
    }
    return errors;
  }

  /** Measures in the background, because that can take minutes. A failure keeps the old sizes. */
  #measureIfDue(state: string): void {
    const { store, now } = this.#options;
    const startMs = now();
    const isDue = state !== this.#measuredState || startMs >= this.#nextMeasureAtMs;
    if (this.#isMeasuring || !isDue) return;
    this.#isMeasuring = true;
    this.#measuredState = state;
    const finish = (sizes: ReadonlyMap<string, number>): void => {
      const pauseMs = Math.max(measureIntervalMinMs, measurePauseFactor * (now() - startMs));
      this.#sizes = sizes;
      this.#nextMeasureAtMs = now() + pauseMs;
      this.#nextScanAtMs = 0;
      this.#isMeasuring = false;
    };
    store.measure().then(finish, () => finish(this.#sizes));
  }

  /** If this rejects, a later scan reports the same again. */
  async #report(
    stored: readonly StoredCopy[],
    found: readonly FoundCopy[],
    errors: ReadonlyMap<string, string>,
  ): Promise<void> {
    const { node, driver, backend } = this.#options;
    const unseenCopies = new Map(stored.map(copy => [getCopyKey(copy), copy]));
    const present = found.flatMap(({ deployment, name, replica, generation, engineName }) => {
      const id = { deployment, driver, name, replica, generation };
      const key = getCopyKey({ ...id, node });
      const previous = unseenCopies.get(key);
      unseenCopies.delete(key);
      const sizeBytes = this.#sizes.get(engineName) ?? previous?.sizeBytes;
      const message = errors.get(key) ?? '';
      const isSame =
        previous?.engineName === engineName &&
        previous.sizeBytes === sizeBytes &&
        previous.message === message;
      return isSame ? [] : { ...id, engineName, sizeBytes, message };
    });
    if (present.length + unseenCopies.size === 0) return;
    await backend.submit({
      op: 'services.reportVolumes',
      node,
      present: present.slice(0, reportedCopiesMax),
      gone: [...unseenCopies.values()].slice(0, reportedCopiesMax),
    });
  }
}
