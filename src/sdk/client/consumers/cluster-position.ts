import { onAbort } from '../../../common/platform/abort.ts';
import type { LogPage } from '../journal/journal-entries.ts';
import type { HeldLock } from '../leases/locks.ts';
import type { ConsumerStatus } from '../transport/transport.ts';
import type { Batch } from './handler-runner.ts';
import {
  findPageEnd,
  type Position,
  type PositionActions,
  type PositionStore,
} from './position-store.ts';

/** The position of a consumer that only the cluster stores. Each commit moves it. */
export class ClusterPosition implements PositionStore {
  readonly #consumer: Pick<PositionActions, 'move'>;

  constructor(consumer: Pick<PositionActions, 'move'>) {
    this.#consumer = consumer;
  }

  resume({ next }: ConsumerStatus): Promise<Position> {
    return Promise.resolve({ next, from: next });
  }

  findEnd(page: LogPage<unknown>): number {
    return findPageEnd(page);
  }

  /** A restore takes this position back together with the entries. */
  getHistory(): undefined {
    return undefined;
  }

  /** At the position "oldest", a trim could remove a failed batch unnoticed. */
  async anchor(batch: Batch<unknown>, lock: HeldLock): Promise<number> {
    const first = batch.entries[0]?.seq ?? batch.from;
    if (first !== batch.from) await this.#consumer.move({ ...batch, end: first }, lock);
    return first;
  }

  confirm(): Promise<boolean> {
    return Promise.resolve(true);
  }

  waitForChange(_next: number, signal: AbortSignal): Promise<void> {
    return new Promise(resolve => onAbort(signal, () => resolve()));
  }
}
