import { ClusterError } from '../../common/errors/cluster-error.ts';
import { QueryRefused } from '../../machines/contract/machine.ts';
import { scannedKeysMax } from '../../machines/kv/change.ts';
import { keyMaxBytes } from '../../machines/kv/item.ts';
import type { Refused } from '../../transport/generated/gossipraft/Refused.ts';

/** The gRPC status codes in use, each with the HTTP status that the JSON routes send for it. */
export const statuses = {
  unknown: { code: 2, http: 500 },
  invalidArgument: { code: 3, http: 400 },
  deadlineExceeded: { code: 4, http: 504 },
  notFound: { code: 5, http: 404 },
  permissionDenied: { code: 7, http: 403 },
  resourceExhausted: { code: 8, http: 429 },
  failedPrecondition: { code: 9, http: 412 },
  outOfRange: { code: 11, http: 400 },
  unimplemented: { code: 12, http: 501 },
  internal: { code: 13, http: 500 },
  unavailable: { code: 14, http: 503 },
  unauthenticated: { code: 16, http: 401 },
} as const;
type StatusName = keyof typeof statuses;

export class EtcdError extends Error {
  override readonly name = 'EtcdError';
  readonly status: StatusName;
  /** Our own explanation. It is sent separately, because clients match the message exactly. */
  readonly detail: string | undefined;

  constructor(status: StatusName, message: string, detail?: string) {
    super(message);
    this.status = status;
    this.detail = detail;
  }
}

/** Clients match these texts, except for the last four, which etcd does not have. */
const errors = {
  emptyKey: ['invalidArgument', 'key is not provided'],
  keyNotFound: ['invalidArgument', 'key not found'],
  valueProvided: ['invalidArgument', 'value is provided'],
  leaseProvided: ['invalidArgument', 'lease is provided'],
  duplicateKey: ['invalidArgument', 'duplicate key given in txn request'],
  tooManyOperations: ['invalidArgument', 'too many operations in txn request'],
  invalidSort: ['invalidArgument', 'invalid sort option'],
  requestTooLarge: ['invalidArgument', 'request is too large'],
  compacted: ['outOfRange', 'mvcc: required revision has been compacted'],
  futureRevision: ['outOfRange', 'mvcc: required revision is a future revision'],
  ttlTooLarge: ['outOfRange', 'too large lease TTL'],
  leaseNotFound: ['notFound', 'requested lease not found'],
  leaseExists: ['failedPrecondition', 'lease already exists'],
  notLeader: ['failedPrecondition', 'not leader'],
  badTransferee: ['failedPrecondition', 'bad leader transferee'],
  noLeader: ['unavailable', 'no leader'],
  timedOut: ['unavailable', 'request timed out'],
  stopped: ['unavailable', 'server stopped'],
  tooManyRequests: ['resourceExhausted', 'too many requests'],
  noSpace: ['resourceExhausted', 'mvcc: database space exceeded'],
  authDisabled: ['failedPrecondition', 'authentication is not enabled'],
  authFailed: ['invalidArgument', 'authentication failed, invalid user ID or password'],
  noCredentials: ['invalidArgument', 'user name is empty'],
  invalidToken: ['unauthenticated', 'invalid auth token'],
  permissionDenied: ['permissionDenied', 'permission denied'],
  userExists: ['failedPrecondition', 'user name already exists'],
  userNotFound: ['failedPrecondition', 'user name not found'],
  roleEmpty: ['invalidArgument', 'role name is empty'],
  roleExists: ['failedPrecondition', 'role name already exists'],
  roleNotFound: ['failedPrecondition', 'role name not found'],
  roleNotGranted: ['failedPrecondition', 'role is not granted to the user'],
  permissionNotGiven: ['invalidArgument', 'permission not given'],
  permissionNotGranted: ['failedPrecondition', 'permission is not granted to the role'],
  reservedKey: ['invalidArgument', 'keys that begin with byte 0 are reserved for locks'],
  keyTooLong: ['invalidArgument', `key is longer than ${keyMaxBytes} bytes`],
  rangeTooLarge: [
    'invalidArgument',
    `cannot delete, compare or sort more than ${scannedKeysMax} keys at once; narrow the range`,
  ],
  leaseIsPrivate: ['failedPrecondition', 'the lease belongs to the TTL of one key or lock'],
} as const satisfies Record<string, readonly [StatusName, string]>;

export function etcdError(name: keyof typeof errors, detail?: string): EtcdError {
  const [status, text] = errors[name];
  return new EtcdError(status, `etcdserver: ${text}`, detail);
}

export const internalError = (): EtcdError =>
  new EtcdError('internal', 'etcdserver: internal error; see the log of this member');

/** The explanation is part of the message, because etcdctl shows nothing else. */
export const invalidAuthRequest = (problem: string): EtcdError =>
  new EtcdError('invalidArgument', `etcdserver: invalid auth management: ${problem}`);

/** The abort codes of the auth state machine, with etcd's error if it has one. */
const authAborts = new Map<string, keyof typeof errors | undefined>([
  ['userExists', 'userExists'],
  ['userNotFound', 'userNotFound'],
  ['roleExists', 'roleExists'],
  ['roleNotFound', 'roleNotFound'],
  ['notGranted', 'roleNotGranted'],
  ['prefixNotGranted', 'permissionNotGranted'],
  ['authLimit', undefined],
  ['builtInRole', undefined],
  ['lastAdmin', undefined],
]);

/** Converts the reason for which the state machine aborted an operation. */
export function fromAbortReason(reason: string): EtcdError {
  if (Object.hasOwn(errors, reason)) return etcdError(reason as keyof typeof errors);
  const [code = ''] = reason.split(' ', 1);
  if (!authAborts.has(code)) return new EtcdError('unknown', `etcdserver: ${reason}`);
  const [name, detail] = [authAborts.get(code), reason.slice(code.length + 1)];
  return name === undefined ? invalidAuthRequest(detail) : etcdError(name, detail);
}

export function fromRefusal({ reason, detail }: Refused): EtcdError {
  if (reason === 'REFUSAL_UNAUTHENTICATED') return etcdError('invalidToken', detail);
  return etcdError(
    reason === 'REFUSAL_PERMISSION_DENIED' ? 'permissionDenied' : 'noLeader',
    detail,
  );
}

const namesByClusterError: Partial<Record<ClusterError['code'], keyof typeof errors>> = {
  noLeader: 'noLeader',
  serverUnreachable: 'noLeader',
  outcomeUnknown: 'timedOut',
  overloaded: 'tooManyRequests',
  tooMuch: 'requestTooLarge',
  diskFull: 'noSpace',
  quotaExceeded: 'noSpace',
  unauthenticated: 'invalidToken',
  permissionDenied: 'permissionDenied',
};

/** Converts an expected failure to its etcd error. Returns undefined for a bug. */
export function toEtcdError(error: unknown): EtcdError | undefined {
  if (error instanceof EtcdError) return error;
  if (error instanceof QueryRefused && error.reason === 'tooLarge') {
    return etcdError('rangeTooLarge', error.message);
  }
  if (!(error instanceof ClusterError)) return undefined;
  const name = namesByClusterError[error.code];
  if (name !== undefined) return etcdError(name, error.message);
  return new EtcdError('unavailable', `etcdserver: ${error.message}`);
}
