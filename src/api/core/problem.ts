import {
  type ClusterError,
  type ClusterErrorCode,
  clusterErrors,
  type Outcome,
} from '../../common/errors/cluster-error.ts';
import { shareIdentity } from '../../common/errors/share-identity.ts';

/** HTTP status and title for each request error. A request rejected this way had no effect. */
export const requestProblems = {
  badJson: { status: 400, title: 'Error parsing request body' },
  badBody: { status: 400, title: 'Unreadable body' },
  badParameter: { status: 400, title: 'Invalid parameter' },
  badRequest: { status: 400, title: 'Not HTTP' },
  requestTimeout: { status: 408, title: 'Request timeout' },
  headersTooLarge: { status: 431, title: 'Headers too large' },
  foreignHost: { status: 403, title: 'Host not allowed' },
  foreignOrigin: { status: 403, title: 'Cross-origin request rejected' },
  missingHeader: { status: 403, title: 'Header missing' },
  notFound: { status: 404, title: 'Not found' },
  methodNotAllowed: { status: 405, title: 'Invalid request method' },
  notLeader: { status: 421, title: 'Not a leader' },
  batchNotFound: { status: 404, title: 'No such batch' },
  streamConflict: { status: 409, title: 'The stream has changed' },
  consumerBehind: { status: 409, title: 'A consumer still needs the entries' },
  unconfirmedLoss: { status: 409, title: 'The request would delete more than it names' },
  notLost: { status: 409, title: 'A member may still have the entries' },
  consumerConflict: { status: 409, title: 'Consumer conflict' },
  consumerNotFound: { status: 404, title: 'No such consumer' },
  keyNotFound: { status: 404, title: 'No such key' },
  stillThere: { status: 409, title: 'The data directory is still in use' },
  replaying: { status: 503, title: 'Server is replaying the log' },
  notMember: { status: 503, title: 'Not a cluster member' },
  alreadyMember: { status: 409, title: 'Already a member' },
  lockHeld: { status: 409, title: 'Lock already held' },
  staleToken: { status: 409, title: 'Stale fencing token' },
  leaseNotFound: { status: 404, title: 'No such lease' },
  jobNotFound: { status: 404, title: 'No such job' },
  idConflict: { status: 409, title: 'Job ID conflict' },
  parentNotFound: { status: 409, title: 'No such parent job' },
  deploymentNotFound: { status: 404, title: 'No such deployment' },
  nodeNotFound: { status: 404, title: 'No such node' },
  volumeNotFound: { status: 404, title: 'No such volume' },
  volumeInUse: { status: 409, title: 'Volume in use' },
  portTaken: { status: 409, title: 'Port unavailable' },
  cannotMove: { status: 409, title: 'Cannot move or roll back' },
  cannotRun: { status: 409, title: 'Driver unavailable' },
  scheduleNotFound: { status: 404, title: 'No such schedule' },
  tooManySchedules: { status: 429, title: 'Too many schedules' },
  machineNotFound: { status: 404, title: 'No such state machine, command or query' },
  machineFailed: { status: 409, title: 'Rejected by the state machine' },
  wrongState: { status: 409, title: 'Wrong job state' },
  reservedId: { status: 422, title: 'Reserved job ID' },
  queueFull: { status: 429, title: 'Queue full' },
  leaseIsPrivate: { status: 409, title: 'Lease is private' },
  rangeTooLarge: { status: 409, title: 'Too many keys' },
  futureRevision: { status: 400, title: 'Future revision' },
  aborted: { status: 409, title: 'Transaction aborted' },
  notANumber: { status: 409, title: 'Not an integer' },
  preconditionFailed: { status: 412, title: 'Precondition failed' },
  userNotFound: { status: 404, title: 'No such user' },
  roleNotFound: { status: 404, title: 'No such role' },
  tokenNotFound: { status: 404, title: 'No such token' },
  userExists: { status: 409, title: 'User already exists' },
  roleInUse: { status: 409, title: 'Role in use' },
  builtInRole: { status: 409, title: 'Built-in role' },
  notGranted: { status: 409, title: 'Role or grant not held' },
  lastAdmin: { status: 409, title: 'Last admin' },
  certificateInUse: { status: 409, title: 'Certificate in use' },
  authLimit: { status: 409, title: 'Too many users, roles, grants or tokens' },
  lastServer: { status: 409, title: 'Last running server' },
  tooManyConnections: { status: 503, title: 'Too many connections' },
  tooLarge: { status: 413, title: 'Body too large' },
  wrongContentType: { status: 415, title: 'Wrong content type' },
  notImplemented: { status: 501, title: 'Transfer encoding not supported' },
  wrongShape: { status: 422, title: 'Validation failed' },
} as const;
export type RequestProblemCode = keyof typeof requestProblems;
export type ProblemCode = RequestProblemCode | ClusterErrorCode | 'internal';

/** The whole response body for plaintext HTTP in security mode `require`. */
export const httpsRequiredMessage = 'This port requires TLS: use https:// instead of http://.\n';

/** The comment that a gateway adds to its event streams while it knows no leader. */
export const noLeaderComment = 'no leader';

/** An error that rejects a request. The gateway sends it as an RFC 9457 problem response. */
export class RequestProblem extends Error {
  override readonly name = 'RequestProblem';
  readonly code: RequestProblemCode;
  readonly outcome = 'rejected';
  readonly hint: string;
  /** Extra response fields specific to this error code. */
  readonly more: Readonly<Record<string, string>>;

  constructor(
    code: RequestProblemCode,
    detail: string,
    hint: string,
    more: Readonly<Record<string, string>> = {},
  ) {
    super(detail);
    this.code = code;
    this.hint = hint;
    this.more = more;
  }

  /** For `streamConflict`: the sequence number of the stream's last entry, or 0 if it has none. */
  get last(): number | undefined {
    const { last } = this.more;
    return last === undefined ? undefined : Number(last);
  }

  /**
   * For `machineFailed`: the `code` of the error that the state machine threw, if it had one. For
   * `jobNotFound`: the last state of a job that ended and was removed during a wait for it.
   */
  get reason(): string | undefined {
    return this.more['reason'];
  }
}
shareIdentity(RequestProblem, 'RequestProblem');

/** The body of an error response (RFC 9457), extended with `code`, `outcome` and `hint`. */
export type Problem = {
  readonly type: string;
  readonly title: string;
  readonly status: number;
  readonly detail: string;
  readonly code: ProblemCode;
  readonly outcome: Outcome;
  readonly hint: string;
  readonly msg: string;
  /** The request ID, as it appears in the gateway's log. */
  readonly request: string;
  readonly batch?: string;
};

/** Returns the fields that tell a reader where it can continue after a compaction or a restore. */
export const toResumeFields = ({
  oldest,
  lastShared,
  advice,
}: Pick<ClusterError, 'oldest' | 'lastShared' | 'advice'>): object => ({
  ...(oldest === undefined ? {} : { oldest_revision: oldest }),
  ...(lastShared === undefined ? {} : { last_shared: lastShared }),
  ...(advice === undefined ? {} : { advice }),
});

/** The HTTP status and title of every error code. */
export const problemTypes = {
  ...requestProblems,
  ...clusterErrors,
  internal: { status: 500, title: 'Internal error' },
} as const;

export function createProblem(fields: {
  readonly code: ProblemCode;
  readonly detail: string;
  readonly outcome: Outcome;
  readonly hint: string;
  readonly request: string;
  readonly batch?: string | undefined;
}): Problem {
  const { status, title } = problemTypes[fields.code];
  const { batch, ...rest } = fields;
  return {
    type: `urn:gossip-raft:problem:${fields.code}`,
    title,
    status,
    ...rest,
    msg: fields.detail,
    ...(batch === undefined ? {} : { batch }),
  };
}

/** Resolves with undefined if the request is rejected with `code`. */
export const unlessRejected = <Body>(
  code: RequestProblemCode,
  request: Promise<Body>,
): Promise<Body | undefined> =>
  request.catch((error: unknown) => {
    if (error instanceof RequestProblem && error.code === code) return undefined;
    throw error;
  });

/** For a call that is sent as a transaction: removes the operation's position from its error. */
export function withoutOperationIndex(error: unknown): unknown {
  if (!(error instanceof RequestProblem)) return error;
  const detail = error.message.replace(/^operation \d+ \(counted from 0\): /, '');
  if (detail === error.message) return error;
  return new RequestProblem(error.code, detail, error.hint, error.more);
}
