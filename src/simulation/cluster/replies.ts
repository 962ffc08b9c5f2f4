import type { NodeId } from '../../consensus/state/types.ts';
import type { AdmissionRejection } from '../../host/core/admission.ts';
import type { Acknowledgement } from '../../host/core/pending-requests.ts';
import type { ReadGuarantee } from '../../host/core/read-barrier.ts';
import type { ReadOptions } from '../../host/queries.ts';
import type { QueryResult } from '../../machines/runtime/registry.ts';
import type { ObservedRead } from '../checkers/state-checker.ts';

/** The outcome of a proposed command. */
export type ProposalOutcome =
  | { readonly type: 'acknowledged'; readonly ack: Acknowledgement }
  | { readonly type: 'opened'; readonly session: number }
  /** Admission control rejected the command, so it was not appended. */
  | { readonly type: 'notAdmitted'; readonly reason: AdmissionRejection['reason'] }
  | { readonly type: 'refused'; readonly leader: NodeId | undefined };

/** The result of reading one key, with its consistency guarantee. */
export type KeyReadResult = ObservedRead & {
  readonly guarantee: ReadGuarantee;
  /**
   * The time at which the read barrier released the result. Staleness is checked as of this time.
   */
  readonly answeredAtMs: number;
};

/** A query and its required consistency. */
export type QueryRequest = {
  readonly name: string;
  readonly query: object;
  readonly readOptions: ReadOptions;
};

/** A query result that reflects the log up to `index`. */
export type QuerySuccess = {
  readonly answer: unknown;
  readonly index: number;
  readonly fromMs: number;
};

/** Claimed jobs as delivered to a worker. */
export type ClaimedJobs = QueryResult<'jobs.claimed'>['jobs'];

/** Receives claimed jobs from a server until that server loses leadership. */
export type ClaimListener = {
  /** Delivers the jobs for a claim request. The list is empty if the request ended without any. */
  onClaimed(id: string, jobs: ClaimedJobs): void;
  ended(): void;
};

/** A watch that is open on one server process. */
export type WatchStream = {
  /** Signals that the watcher has consumed the changes sent so far. */
  drained(): void;
  stop(): void;
};
