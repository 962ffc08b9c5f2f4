import type { IQueueBackend, StreamReadRaw } from 'bullmq';
import { type EventPage, type EventPoll, pollMaxMs } from '../../api/bullmq/requests.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { settingsEvent } from '../../machines/bullmq/names.ts';
import { toCount } from './jobs.ts';
import { WorkerBackend } from './worker-backend.ts';

/** The events after which a fetch may succeed, by what held back the last one. */
const wakingEvents = {
  none: ['waiting', 'delayed', settingsEvent],
  pause: ['resumed', 'delayed'],
  limit: [
    'waiting',
    'delayed',
    'waiting-children',
    'completed',
    'failed',
    'removed',
    settingsEvent,
  ],
};

const toEventId = (atMs: number, cursor: number): string => `${atMs}-${cursor}`;

/** The whole backend. This class adds the waits for jobs and for events. */
export class Backend extends WorkerBackend implements IQueueBackend {
  readonly minimumBlockTimeout = 0.001;
  readonly maximumBlockTimeout = pollMaxMs / 1000;
  /** The cursor at which a listener starts, unless it names an event. */
  #start: Promise<number> | undefined;
  #listed: Promise<void> | undefined;
  /** The last event ID that `readEvents` received or returned, and the cursor it has reached since. */
  #position: { readonly id: string; readonly cursor: number } | undefined;

  forQueue(name: string, prefix = this.prefix): Backend {
    return new Backend(this.channel, name, { ...this.options, prefix }, 'other');
  }

  protected override async connect(): Promise<void> {
    const { name } = this.options;
    if (this.role === 'worker') await this.listClient(this.clientName(name ? `:w:${name}` : ''));
    if (this.role !== 'listener') return;
    await (this.#start ?? this.#readCursor());
    // Our own API's changes emit events only in a queue that BullMQ is known to use.
    await this.#listed;
  }

  async #readCursor(): Promise<number> {
    return (await this.read('bullmq.queue', {})).cursor;
  }

  /** A listener calls this as it starts. Being listed needs a right that listening does not. */
  async setName(name: string): Promise<void> {
    this.#start = this.#readCursor();
    // After a failure, `readEvents` tries again.
    const reading = this.#start.catch(() => {
      this.#start = undefined;
    });
    this.#listed = this.listClient(name).catch(() => undefined);
    await Promise.all([reading, this.#listed]);
  }

  override async disconnect(): Promise<void> {
    await Promise.all([this.disconnectBlocking(), super.disconnect()]);
  }

  async disconnectBlocking(): Promise<void> {
    this.waits.abort();
    this.waits = new AbortController();
  }

  /** Each wait is a request of its own. */
  async reconnectBlocking(): Promise<void> {}

  /** Returns undefined if the wait was interrupted. */
  async #poll(
    poll: Omit<EventPoll, 'queue'>,
    signal = this.waits.signal,
  ): Promise<EventPage | undefined> {
    if (this.closing !== undefined) return undefined;
    try {
      return await this.channel.poll({ ...poll, queue: this.queue }, signal);
    } catch (error) {
      if (signal.aborted) return undefined;
      throw this.translateError(error);
    }
  }

  /** `score` is the time at which the worker should fetch. */
  async waitForJob(timeoutSeconds: number): Promise<{ member: string; score: number } | null> {
    const { lastFetch, unreportedDueAtMs } = this;
    this.unreportedDueAtMs = undefined;
    if (lastFetch === undefined) return { member: '0', score: 0 };
    if (unreportedDueAtMs !== undefined) return { member: '1', score: unreportedDueAtMs };
    const { cursor: after, blockedBy } = lastFetch;
    const waitMs = toCount(1000 * timeoutSeconds, pollMaxMs);
    const page = await this.#poll({ after, waitMs, names: wakingEvents[blockedBy ?? 'none'] });
    if (page === undefined) return { member: '1', score: Number.POSITIVE_INFINITY };
    if (page.events.length === 0) return null;
    const onlyDelays =
      blockedBy !== 'limit' && page.events.every(({ fields }) => fields[1] === 'delayed');
    if (!onlyDelays) return { member: '0', score: 0 };
    if (this.lastFetch === lastFetch) this.lastFetch = { cursor: page.through, blockedBy };
    const score = page.events.reduce(
      (min, { fields }) => Math.min(min, Number(fields.at(-1))),
      Number.POSITIVE_INFINITY,
    );
    return { member: '1', score };
  }

  async readEvents(id: string, timeoutMs: number): Promise<StreamReadRaw> {
    const { signal } = this.waits;
    // An ID without a cursor, such as `0-0`, is a time.
    const [, sinceMs = '0', named = '0'] = /^(\d+)(?:-(\d+))?$/.exec(id) ?? [];
    const known = this.#position?.id === id ? this.#position.cursor : undefined;
    const after = known ?? (id === '$' ? await (this.#start ?? this.#readCursor()) : Number(named));
    const page = await this.#poll(
      { after, waitMs: toCount(timeoutMs, pollMaxMs) || pollMaxMs },
      signal,
    );
    if (page === undefined) return null;
    if (page.isCompacted && after > 0) {
      const message = `events of queue "${this.queue}" may have been missed: the cluster has dropped them`;
      this.emit('error', new ClusterError('forgotten', message));
    }
    const fromMs = named === '0' ? Number(sinceMs) : 0;
    const events = page.events
      .filter(({ atMs, fields }) => atMs >= fromMs && fields[1] !== settingsEvent)
      .map(({ atMs, cursor, fields }): [string, string[]] => [
        toEventId(atMs, cursor),
        [...fields],
      ]);
    this.#position = { id: events.at(-1)?.[0] ?? id, cursor: page.through };
    return events.length === 0 ? null : [[this.toKey('events'), events]];
  }

  /** The cluster limits the events of all queues, so the call's own limit does not apply. */
  async publishEvent(values: Record<string, string | number>): Promise<string> {
    const change = { type: 'publish', fields: Object.entries(values).flat().map(String) } as const;
    const { atMs, count } = await this.write({ op: 'bullmq.configure', queue: this.queue, change });
    return toEventId(atMs, count);
  }

  trimEvents(maxLength: number): Promise<number> {
    return this.configure({ type: 'trimEvents', keptCount: toCount(maxLength) });
  }
}
