import { settingsEvent } from '../../machines/bullmq/names.ts';
import type {
  Operation,
  OperationResult,
  QueryFields,
  QueryName,
  WatchChange,
} from '../../machines/runtime/registry.ts';

/* The protocol of the BullMQ backend. It carries the `bullmq` machine's own inputs and outputs. */

export type BullOperation = Extract<Operation, { readonly op: `bullmq.${string}` }>;
export type BullResult = Extract<OperationResult, { readonly op: `bullmq.${string}` }>;
export type BullQueryName = Extract<QueryName, `bullmq.${string}`>;
export type BullQuery = {
  [Name in BullQueryName]: { readonly query: Name } & QueryFields<Name>;
}[BullQueryName];

/** The most operations or queries in one request. */
export const operationsPerRequestMax = 200;
export const queriesPerRequestMax = 32;
export const pollMaxMs = 10_000;

/** A long poll for the events of a queue. */
export type EventPoll = {
  readonly queue: string;
  /** The cursor after which to start. */
  readonly after: number;
  readonly waitMs: number;
  /** Selects events by name, and leaves out their details. A `delayed` event keeps them. */
  readonly names?: readonly string[] | undefined;
};

export type EventPage = {
  readonly events: readonly Omit<WatchChange<'bullmq'>, 'queue'>[];
  /** The cursor for the next poll. */
  readonly through: number;
  /** Whether the cluster has dropped the events up to `through`. */
  readonly isCompacted: boolean;
};

/** The events after which a fetch may succeed, by what held back the last one. */
export const wakingEvents = {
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

/** A delayed job only changes when a worker must fetch. */
export const hasOnlyDelays = ({ events }: EventPage): boolean =>
  events.length > 0 && events.every(({ fields }) => fields[1] === 'delayed');

/** Makes a fetch wait for a job, from the cursor of the worker's last fetch. */
export type FetchWait = Pick<EventPoll, 'after' | 'waitMs'>;

/**
 * Carries a `FetchWait` as `AFTER,WAIT_MS`. It is a header so that all attempts of a fetch have the
 * same body.
 */
export const fetchWaitHeader = 'X-Fetch-Wait';

export type WaitedFetch = {
  /** The result of the fetch, if it was made. */
  readonly outcomes: readonly object[];
  /** The events that ended the wait. Missing if a proxy has dropped the header. */
  readonly page?: EventPage;
};
