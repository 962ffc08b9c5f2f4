import type { NodeId } from '../../consensus/state/types.ts';
import type { ClaimRequest } from '../../machines/jobs/operations/worker-operations.ts';

/** Receives the results of the claim requests of one connection, such as a gateway's stream. */
export type ClaimListener = {
  /** The request has claimed jobs. They are stored in the replicated state under its `id`. */
  claimed(id: string): void;
  /** The request has ended without claiming any jobs. */
  empty(id: string): void;
  /**
   * Called when this server loses leadership. The client resends its claim requests, with the same
   * IDs, to the next leader.
   */
  ended(leader: NodeId | undefined): void;
};

export type ClaimHints = {
  /**
   * The worker is about to report results in another message, so its claim can share their entry.
   * A client sends this if it cannot attach the claim to the results.
   */
  readonly settleFollows?: boolean;
};

export type DispatcherConnection = {
  /** Submits a claim request, which waits until jobs are available. */
  claim(request: ClaimRequest, hints?: ClaimHints): void;
  /** Ends the wait of a request. The listener receives the jobs claimed so far, or `empty`. */
  stopWaiting(id: string): void;
  /**
   * Closes the connection. Jobs already sent stay claimed until their leases expire, because a
   * worker that never received them is indistinguishable from a partitioned one that is running
   * them.
   */
  close(): void;
};

export type CancellableConnection = DispatcherConnection & {
  /** Drops a request without a response. Jobs that are being claimed for it are released. */
  cancel(id: string): void;
};
