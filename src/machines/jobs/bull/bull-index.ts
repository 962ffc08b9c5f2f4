import { toSortable } from '../../../common/collections/expiring-map.ts';
import { PersistentMap } from '../../../common/collections/persistent-map.ts';
import type { JobRecord } from '../job.ts';
import type { BullFields } from './bull-fields.ts';
import { isBullDelayed } from './bull-job.ts';

export type DelayedJob = { readonly number: number; readonly startsAtMs: number };

export const toDelayKey = ({
  startsAtMs,
  sortKey,
}: Pick<JobRecord, 'startsAtMs' | 'sortKey'>): string =>
  toSortable(startsAtMs) + toSortable(sortKey);

/** Indexes the jobs of one queue by their BullMQ fields. */
export class BullIndex {
  readonly #numbersById = new Map<string, number>();
  #delayed = PersistentMap.empty<DelayedJob>();
  #prioritizedCount = 0;

  get size(): number {
    return this.#numbersById.size;
  }

  /** The number of ready jobs that have a BullMQ priority. */
  get prioritizedCount(): number {
    return this.#prioritizedCount;
  }

  /** The delayed jobs, earliest first. */
  get delayed(): PersistentMap<DelayedJob> {
    return this.#delayed;
  }

  get firstDelayed(): DelayedJob | undefined {
    if (this.#delayed.size === 0) return undefined;
    const [first] = this.#delayed.entries();
    return first?.[1];
  }

  findNumber(id: string): number | undefined {
    return this.#numbersById.get(id);
  }

  add(job: JobRecord, { spec, priority }: BullFields): void {
    const { number, state, startsAtMs } = job;
    this.#numbersById.set(spec.id, number);
    if (state === 'ready' && priority > 0) this.#prioritizedCount += 1;
    if (isBullDelayed(job))
      this.#delayed = this.#delayed.with(toDelayKey(job), { number, startsAtMs });
  }

  remove(job: JobRecord, { spec, priority }: BullFields): void {
    this.#numbersById.delete(spec.id);
    if (job.state === 'ready' && priority > 0) this.#prioritizedCount -= 1;
    if (isBullDelayed(job)) this.#delayed = this.#delayed.without(toDelayKey(job));
  }
}
