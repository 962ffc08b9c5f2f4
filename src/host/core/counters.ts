/** Counters since startup. They are for monitoring only; the protocol never reads them. */
export type Counters = {
  leaseReads: number;
  quorumReads: number;
  boundedReads: number;
  localReads: number;
  refusedReads: number;
  /** Journal pages that the cache held, and that it could have held. */
  pageCacheHits: number;
  pageCacheMisses: number;
  /** Number of log fsyncs. Each one persists a group of entries. */
  logSyncs: number;
  messagesSent: number;
  /** Messages sent, by type (`heartbeat`, `pullEntries`, …). */
  readonly messagesByKind: Record<string, number>;
};

export const createCounters = (): Counters => ({
  leaseReads: 0,
  quorumReads: 0,
  boundedReads: 0,
  localReads: 0,
  refusedReads: 0,
  pageCacheHits: 0,
  pageCacheMisses: 0,
  logSyncs: 0,
  messagesSent: 0,
  messagesByKind: {},
});
