/**
 * The milliseconds that each class of work may use in one iteration of the event loop. Peer messages
 * and timers run in between. A write takes several iterations, so under load its latency is a small
 * multiple of their sum. That sum must also stay well below the heartbeat interval.
 */
export const budgetsMs = {
  /** Applying entries. */
  apply: 5,
  /** Applying one entry. It gets longer, because reads wait for an entry that has paused. */
  entry: 10,
  /** Applying while far behind. The retries of clients would otherwise take most of the time. */
  catchUp: 25,
  /** Starting HTTP requests. It is short, because Node.js accepts one connection per iteration. */
  requests: 2,
  /** All other long work, which the `Scheduler` runs. */
  shared: 5,
} as const;
