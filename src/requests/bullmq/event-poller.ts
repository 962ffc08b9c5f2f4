import type { EventPage, EventPoll } from '../../api/bullmq/requests.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import type { ClusterError } from '../../common/errors/cluster-error.ts';
import { system, type Timer } from '../../common/platform/system.ts';
import { WakeUps } from './wake-ups.ts';

type Events = EventPage['events'];
export type WatchingClient = Pick<ClusterClient, 'token'> & {
  watch(options: Parameters<typeof ClusterClient.prototype.watch<'bullmq'>>[0]): { close(): void };
};

/** A watch that no poll uses is closed beyond any of these limits. The next poll opens another. */
const idleMaxMs = 1000;
const idleWatchesMax = 256;
const bufferMaxLength = 256 * 1024;

/**
 * Answers long polls for events. A poll leaves its watch open for the next one, because opening a
 * watch costs more than the write that ends the poll.
 */
export class EventPoller {
  readonly #idleWatches = new Map<EventWatch, Timer>();
  readonly #wakeUps = new WakeUps();

  /**
   * Resolves with the first matching events, or without any after `waitMs` or once a signal aborts.
   * `signal` means that the caller has gone, and `released` that it will poll again.
   */
  async poll(
    client: WatchingClient,
    poll: EventPoll,
    signal: AbortSignal,
    released?: AbortSignal,
  ): Promise<EventPage> {
    const watch = this.#takeWatch(client, poll) ?? new EventWatch(client, poll);
    const waiter = this.#wakeUps.join(client.token, poll);
    try {
      return await watch.read(poll, released ? [signal, released] : [signal], waiter.select);
    } finally {
      waiter.leave();
      if (signal.aborted || this.#idleWatches.size >= idleWatchesMax) watch.close();
      if (watch.isOpen) this.#keepWatch(watch);
    }
  }

  #keepWatch(watch: EventWatch): void {
    const close = (): void => {
      this.#idleWatches.delete(watch);
      watch.close();
    };
    this.#idleWatches.set(watch, system.setTimeout(close, idleMaxMs).unref());
  }

  /** Takes the idle watch that is closest to the poll's cursor without being past it. */
  #takeWatch({ token }: WatchingClient, { queue, after }: EventPoll): EventWatch | undefined {
    let best: EventWatch | undefined;
    for (const watch of this.#idleWatches.keys()) {
      // The server has authorized the watch only for the token that opened it.
      const fits = watch.isOpen && watch.token === token && watch.queue === queue;
      if (fits && watch.readCursor <= after && watch.readCursor > (best?.readCursor ?? -1))
        best = watch;
    }
    if (best === undefined) return undefined;
    system.clearTimeout(this.#idleWatches.get(best));
    this.#idleWatches.delete(best);
    return best;
  }
}

/** A watch on the events of a queue, which one poll at a time reads. */
class EventWatch {
  readonly token: string | undefined;
  readonly queue: string;
  isOpen = true;
  /** The buffer holds all events after this cursor, up to `#through`. */
  readCursor: number;
  #through: number;
  #buffer: Events[] = [];
  #bufferLength = 0;
  #reader: { onEvents(): void; onEnd(error: ClusterError): void } | undefined;
  readonly #watch: { close(): void };

  constructor(client: WatchingClient, { queue, after }: EventPoll) {
    this.token = client.token;
    this.queue = queue;
    this.readCursor = after;
    this.#through = after;
    this.#watch = client.watch({
      machine: 'bullmq',
      filter: { queue },
      after,
      onChanges: (events, through) => this.#receive(events, through),
      onEnd: error => {
        this.close();
        this.#reader?.onEnd(error);
      },
    });
  }

  read(
    poll: EventPoll,
    signals: readonly AbortSignal[],
    select: (events: Events) => Events,
  ): Promise<EventPage> {
    return new Promise((resolve, reject) => {
      const stop = (): void => {
        this.#reader = undefined;
        system.clearTimeout(timer);
        for (const signal of signals) signal.removeEventListener('abort', giveUp);
      };
      const end = (events: Events): void => {
        stop();
        resolve({ events, through: Math.max(poll.after, this.#through), isCompacted: false });
      };
      const giveUp = (): void => end([]);
      const timer = system.setTimeout(giveUp, poll.waitMs);
      for (const signal of signals) signal.addEventListener('abort', giveUp);
      this.#reader = {
        onEvents: () => {
          const isAborted = signals.some(({ aborted }) => aborted);
          const events = isAborted ? [] : select(selectEvents(this.#takeEvents(), poll));
          if (events.length > 0 || isAborted) end(events);
        },
        onEnd: error => {
          stop();
          if (error.oldest === undefined) reject(error);
          // A watch that lagged behind the poll may have lost only events that the poll skips.
          else if (error.oldest <= poll.after) end([]);
          else resolve({ events: [], through: error.oldest, isCompacted: true });
        },
      };
      this.#reader.onEvents();
    });
  }

  close(): void {
    this.isOpen = false;
    this.#buffer = [];
    this.#watch.close();
  }

  #receive(events: Events, through: number): void {
    this.#through = Math.max(this.#through, through);
    if (events.length > 0) this.#buffer.push(events);
    this.#reader?.onEvents();
    if (this.#buffer.length === 0) return;
    for (const { fields } of events) for (const field of fields) this.#bufferLength += field.length;
    if (this.#bufferLength > bufferMaxLength) this.close();
  }

  #takeEvents(): Events {
    this.readCursor = this.#through;
    this.#bufferLength = 0;
    return this.#buffer.splice(0).flat();
  }
}

/** A job that has started since its event `waiting` needs no further worker. */
function withoutStartedJobs(events: Events): Events {
  const startedIds = new Set<string | undefined>();
  const isNeeded = ({ fields: [, name, , id] }: Events[number]): boolean => {
    if (name === 'active') startedIds.add(id);
    return name !== 'waiting' || !startedIds.has(id);
  };
  return events.toReversed().filter(isNeeded).reverse();
}

const selectEvents = (events: Events, { after, names }: EventPoll): Events =>
  (names?.includes('waiting') && !names.includes('active')
    ? withoutStartedJobs(events)
    : events
  ).flatMap(({ cursor, atMs, fields }) => {
    if (cursor <= after) return [];
    if (names === undefined) return { cursor, atMs, fields };
    const [, name = ''] = fields;
    const kept = name === 'delayed' ? fields : fields.slice(0, 2);
    return names.includes(name) ? { cursor, atMs, fields: kept } : [];
  });
