import type { ValueOf } from '../../common/codec/codec.ts';
import { count, enumeration, fields, text } from '../../common/codec/codecs.ts';
import { toSortable } from '../../common/collections/expiring-map.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { stringBytes } from '../contract/memory-estimate.ts';
import { customIdMaxBytes, queueNameCodec, toQueueKey } from './job.ts';

export const deduplicationId = text({ min: 1, max: customIdMaxBytes });
/**
 * How long a job holds its deduplication ID: until it ends (`unfinished`), for a fixed time
 * (`throttle`), or until its delay is over (`debounce`).
 */
export const deduplicationModeCodec = enumeration('unfinished', 'throttle', 'debounce');

/** A deduplication ID and the job that holds it. */
export const deduplicationKeyCodec = fields({
  queue: queueNameCodec,
  id: deduplicationId,
  mode: deduplicationModeCodec,
  job: count({ min: 1 }),
  /** Log time at which a throttle window ends. 0 for the other modes. */
  endsAtMs: count(),
});
export type DeduplicationKey = ValueOf<typeof deduplicationKeyCodec>;

type Index = PersistentMap<DeduplicationKey>;

const keyOverheadBytes = 350;
const estimateBytes = ({ queue, id }: DeduplicationKey): number =>
  keyOverheadBytes + 2 * (stringBytes(queue) + stringBytes(id));

const toWindowName = ({ endsAtMs, job }: DeduplicationKey): string =>
  `${toSortable(endsAtMs)}${toSortable(job)}`;

/** The deduplication IDs in use, as an immutable value. */
export class DeduplicationTable {
  static readonly empty = new DeduplicationTable(
    PersistentMap.empty(),
    PersistentMap.empty(),
    PersistentMap.empty(),
    0,
  );

  /** Estimated memory, for the quota. */
  readonly memoryBytes: number;
  readonly #byName: Index;
  /** Keys that end with a state change of their job, by job number. */
  readonly #byJob: Index;
  /** Throttle keys, ordered by the end of their window. They can outlive their job. */
  readonly #byWindow: Index;

  private constructor(byName: Index, byJob: Index, byWindow: Index, memoryBytes: number) {
    this.#byName = byName;
    this.#byJob = byJob;
    this.#byWindow = byWindow;
    this.memoryBytes = memoryBytes;
  }

  get size(): number {
    return this.#byName.size;
  }

  get(queue: string, id: string): DeduplicationKey | undefined {
    return this.#byName.get(toQueueKey(queue, id));
  }

  /** Returns the key that depends on the job's state, if any. */
  heldBy(job: number): DeduplicationKey | undefined {
    return this.#byJob.size === 0 ? undefined : this.#byJob.get(String(job));
  }

  /** The throttle key whose window ends first. */
  get nextToExpire(): DeduplicationKey | undefined {
    if (this.#byWindow.size === 0) return undefined;
    const [first] = this.#byWindow.entries();
    return first?.[1];
  }

  /** Adds a key whose ID is not in use. */
  with(key: DeduplicationKey): DeduplicationTable {
    const isThrottle = key.mode === 'throttle';
    return new DeduplicationTable(
      this.#byName.with(toQueueKey(key.queue, key.id), key),
      isThrottle ? this.#byJob : this.#byJob.with(String(key.job), key),
      isThrottle ? this.#byWindow.with(toWindowName(key), key) : this.#byWindow,
      this.memoryBytes + estimateBytes(key),
    );
  }

  /** Removes a key that is in the table. */
  without(key: DeduplicationKey): DeduplicationTable {
    return new DeduplicationTable(
      this.#byName.without(toQueueKey(key.queue, key.id)),
      this.#byJob.without(String(key.job)),
      this.#byWindow.without(toWindowName(key)),
      this.memoryBytes - estimateBytes(key),
    );
  }

  *keys(): Generator<DeduplicationKey> {
    for (const [, key] of this.#byName.entries()) yield key;
  }
}
