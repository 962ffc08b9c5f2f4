import type { EventPage, EventPoll } from '../../api/bullmq/requests.ts';

type Events = EventPage['events'];

/** Each of these events lets at most one more job start. */
const singleJobEvents: ReadonlySet<string | undefined> = new Set([
  'waiting',
  'waiting-children',
  'completed',
  'failed',
  'removed',
]);

export type Waiter = {
  /** Returns the events that end the poll. */
  select(events: Events): Events;
  leave(): void;
};

const listener: Waiter = { select: events => events, leave: () => undefined };

/**
 * Gives an event that concerns one job to only one of the workers that wait on its queue. If that
 * worker does not fetch, the others do when their polls time out.
 */
export class WakeUps {
  /** By token and queue, so that a mere reader cannot take the events of workers. */
  readonly #groups = new Map<string, { waiterCount: number; givenThrough: number }>();

  /** A worker's poll selects its events by name, including `waiting`. Other polls get all theirs. */
  join(token: string | undefined, { queue, names }: EventPoll): Waiter {
    if (!names?.includes('waiting')) return listener;
    const key = JSON.stringify([token, queue]);
    const group = this.#groups.get(key) ?? { waiterCount: 0, givenThrough: 0 };
    this.#groups.set(key, group);
    group.waiterCount += 1;
    return {
      select: events => {
        const isSingle = ({ fields }: Events[number]): boolean => singleJobEvents.has(fields[1]);
        const own = events.find(event => isSingle(event) && event.cursor > group.givenThrough);
        group.givenThrough = own?.cursor ?? group.givenThrough;
        return events.filter(event => event === own || !isSingle(event));
      },
      leave: () => {
        group.waiterCount -= 1;
        if (group.waiterCount === 0) this.#groups.delete(key);
      },
    };
  }
}
