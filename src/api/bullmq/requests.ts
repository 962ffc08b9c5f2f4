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
