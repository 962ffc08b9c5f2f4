import { shareIdentity } from './share-identity.ts';

/**
 * The error codes of the cluster, each with its HTTP status and outcome. A `rejected` request had
 * no effect and never will. A request with an `unknown` outcome may have committed, or still can.
 */
export const clusterErrors = {
  noLeader: {
    status: 503,
    outcome: 'rejected',
    title: 'No leader',
    hint: 'Make sure that a majority of the servers is running and connected, then retry.',
  },
  overloaded: {
    status: 429,
    outcome: 'rejected',
    title: 'Too many requests',
    hint: 'Reduce the number of concurrent requests and retry shortly.',
  },
  outcomeUnknown: {
    status: 504,
    outcome: 'unknown',
    title: 'Outcome unknown',
    hint: 'Check GET /v1/batches/{batch}, or retry with the same Idempotency-Key.',
  },
  keyConflict: {
    status: 422,
    outcome: 'rejected',
    title: 'Idempotency-Key used for another request',
    hint: 'Use a new key for a new request.',
  },
  idempotencyFull: {
    status: 429,
    outcome: 'rejected',
    title: 'Idempotency-Key storage is full',
    hint: 'Retry after at least a minute, or raise limits.idempotencyMaxBytes on the servers.',
  },
  tooMuch: {
    status: 400,
    outcome: 'rejected',
    title: 'Request or result too large',
    hint: 'Split a write into smaller ones. For a read, narrow the range or remove the sorting.',
  },
  level: {
    status: 503,
    outcome: 'rejected',
    title: 'Feature not supported by all servers',
    hint: 'Upgrade the listed servers, or start them with the named state machine.',
  },
  serverUnreachable: {
    status: 503,
    outcome: 'rejected',
    title: 'Server not reachable',
    hint: 'Start the server, or send the request to another one.',
  },
  unknownServer: {
    status: 404,
    outcome: 'rejected',
    title: 'No such server',
    hint: 'GET /v1/cluster lists the servers.',
  },
  unsafeChange: {
    status: 409,
    outcome: 'rejected',
    title: 'Unsafe membership change',
    hint: 'GET /v1/cluster shows the reachable servers and pending membership changes.',
  },
  stillNeeded: {
    status: 503,
    outcome: 'unknown',
    title: 'Server is draining its services',
    hint: 'Retry. The server is removed once its services have moved, or after 20 s.',
  },
  verifying: {
    status: 503,
    outcome: 'rejected',
    title: 'Servers are verifying their archives',
    hint: 'Retry. The member can be removed once the others have read their journal archives.',
  },
  cannotTransfer: {
    status: 409,
    outcome: 'rejected',
    title: 'Cannot transfer leadership',
    hint: 'Choose a healthy voter from GET /v1/cluster, or omit "to" to let the leader choose.',
  },
  tooStale: {
    status: 503,
    outcome: 'rejected',
    title: 'Data too old',
    hint: 'Retry, raise maxStalenessMs, or use a minIndex from an earlier response.',
  },
  forgotten: {
    status: 410,
    outcome: 'rejected',
    title: 'Data no longer available',
    hint: 'For keys, read the current ones, then watch from the revision in that response. For the journal, accept the gap, or continue from a newer snapshot.',
  },
  restored: {
    status: 410,
    outcome: 'rejected',
    title: 'The cluster was restored',
    hint: 'Undo what you derived from the entries after last_shared, then continue after that entry.',
  },
  future: {
    status: 400,
    outcome: 'rejected',
    title: 'Future revision',
    hint: 'Use a revision from an earlier response.',
  },
  unreadable: {
    status: 503,
    outcome: 'rejected',
    title: 'Stored data is unreadable',
    hint: 'A file is corrupt or missing; see GET /v1/cluster and the server logs.',
  },
  diskFull: {
    status: 507,
    outcome: 'rejected',
    title: 'Disk full',
    hint: 'Free disk space on the named servers. Reads and deletions still work, and writes resume automatically.',
  },
  invalidOperation: {
    status: 400,
    outcome: 'rejected',
    title: 'Invalid operation',
    hint: 'Correct the named field and send the request again. Nothing was written.',
  },
  responseFailed: {
    status: 500,
    outcome: 'rejected',
    title: 'The server could not produce a response',
    hint: 'The log of the named server has the cause. Other requests are not affected.',
  },
  quotaExceeded: {
    status: 507,
    outcome: 'rejected',
    title: 'Memory quota exceeded',
    hint: 'Delete keys or jobs, trim streams, or give all servers more memory (see limits.memoryQuotaBytes).',
  },
  unauthenticated: {
    status: 401,
    outcome: 'rejected',
    title: 'Authentication required',
    hint: 'Send a valid token. An admin can create one with "gossip-raft token create"; if no admin has one, see "gossip-raft token recover".',
  },
  permissionDenied: {
    status: 403,
    outcome: 'rejected',
    title: 'Permission denied',
    hint: 'Ask an admin for a role that has the missing grant.',
  },
  notUnderstood: {
    status: 502,
    outcome: 'rejected',
    title: 'Incompatible server response',
    hint: 'Run the same version on the gateway and on all servers.',
  },
  refused: {
    status: 502,
    outcome: 'rejected',
    title: 'Refused by the cluster',
    hint: 'The gateway and the servers must use the same configuration file.',
  },
} as const;

export type ClusterErrorCode = keyof typeof clusterErrors;
export type Outcome = 'rejected' | 'unknown';

/** The parts of an error's message, for a program that has its own names for the options. */
export type Advice = {
  /** The message without the remedies. */
  readonly problem: string;
  /** The options of the request, each of which is a remedy. */
  readonly options: readonly string[];
};

/** A failed cluster request. Branch on `code`, and check `outcome` before retrying a write. */
export class ClusterError extends Error {
  override readonly name = 'ClusterError';
  readonly code: ClusterErrorCode;
  /** ID of the batch with an unknown outcome, for `GET /v1/batches/{batch}`. */
  readonly batchId: string | undefined;
  /** For the code `forgotten`: the oldest revision, or journal entry, at which a reader can continue. */
  readonly oldest: number | undefined;
  /** For the code `restored`: the last journal entry that is still the same, if it is known. */
  readonly lastShared: number | undefined;
  /** For the code `forgotten` of the journal: set if an option lets the reader continue. */
  readonly advice: Advice | undefined;

  constructor(
    code: ClusterErrorCode,
    message: string,
    {
      batchId,
      oldest,
      lastShared,
      advice,
    }: {
      readonly advice?: Advice | undefined;
      readonly batchId?: string;
      readonly lastShared?: number | undefined;
      readonly oldest?: number | undefined;
    } = {},
  ) {
    super(message);
    this.code = code;
    this.batchId = batchId;
    this.oldest = oldest;
    this.lastShared = lastShared;
    this.advice = advice;
  }

  get outcome(): Outcome {
    return clusterErrors[this.code].outcome;
  }
}
shareIdentity(ClusterError, 'ClusterError');

/** Whether a request failed because of the caller's credentials or rights. A retry cannot help. */
export const isAccessError = (error: unknown): boolean =>
  error instanceof ClusterError &&
  (error.code === 'unauthenticated' || error.code === 'permissionDenied');
