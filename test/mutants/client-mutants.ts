import { inFile, type Mutant, withFocus } from './mutant.ts';

const clientMutant = withFocus('gateway');

const retry = 'sdk/session/retry.ts';
const connection = 'gateway/calls/call-connection.ts';
const keeper = 'sdk/client/leases/lease-keeper.ts';

/** Mutants of `createClient` and of the journal stream that it reads. */
export const clientMutants: readonly Mutant[] = [
  clientMutant(
    'shared reads: a large result does not stop the others',
    inFile('gateway/calls/shared-reads.ts', 'window.close()', 'window.widen()'),
  ),
  clientMutant(
    'socket: a call loses its idempotency key',
    inFile('gateway/calls/run-calls.ts', 'call.idempotencyKey', 'undefined'),
  ),
  clientMutant(
    'socket: a write on a lost socket counts as rejected',
    inFile('sdk/session/call-socket.ts', 'code === drainedCloseCode', 'true'),
  ),
  clientMutant(
    'socket: a connection that has timed out stays in use',
    inFile(
      'sdk/session/call-socket.ts',
      'nowMs >= call.sentAtMs + timeoutMs) {',
      'nowMs >= call.sentAtMs + timeoutMs) { this.retire = () => undefined;',
    ),
  ),
  clientMutant(
    'socket: a draining gateway disowns calls that are running',
    inFile(connection, 'if (this.#runningCount === 0)', 'if (true)'),
  ),
  clientMutant(
    'socket: frames start while the client reads no results',
    inFile(connection, '&& !isBlocked', ''),
  ),
  clientMutant(
    'socket: a GET opens it, so writes pass a read-only proxy',
    inFile('gateway/http/guards/upgrades.ts', 'method === socketMethod', 'true'),
  ),
  clientMutant(
    'socket: an upgrade skips the checks of host and origin',
    inFile(
      'gateway/http/serve-request.ts',
      'ctx.state.callBody === undefined',
      'ctx.state.callBody === undefined && !ctx.req.upgrade',
    ),
  ),
  clientMutant(
    'createClient: each attempt of a write has its own idempotency key',
    inFile(
      'sdk/session/gateway-pool.ts',
      "['idempotency-key'] = idempotencyKey",
      "['idempotency-key'] = idempotencyKey + this.#url",
    ),
  ),
  clientMutant(
    'createClient: a rejected retry hides the unknown outcome of an earlier attempt',
    inFile(retry, 'this.#unknownOutcome = error;', ''),
  ),
  clientMutant(
    'createClient: a write that is aborted in flight is not reported as unknown',
    inFile(retry, 'call.isWrite ? abortedWriteError(signal) : signal.reason', 'signal.reason'),
  ),
  clientMutant(
    'createClient: a watch delivers part of a revision, and repeats it after a reconnect',
    inFile('sdk/client/transport/http-transport.ts', 'if (position === through) yield', 'yield'),
  ),
  clientMutant(
    'createClient: a lease is counted from the response to its renewal',
    inFile(keeper, 'Math.max(this.#renewedAtMs, sentAtMs)', 'performance.now()'),
  ),
  clientMutant(
    'createClient: a lock counts as held although the event loop was blocked past its TTL',
    inFile('sdk/client/leases/locks.ts', 'keeper.checkExpiry();', ''),
  ),
  clientMutant(
    'createClient: two requests for a lock share a holder name',
    inFile('sdk/client/leases/acquire-lock.ts', 'createHolderId(request.holder)', 'request.holder'),
  ),
  clientMutant(
    'createClient: an observer goes back to an earlier leader',
    inFile('sdk/client/leases/lock-holders.ts', 'revision < last.revision', 'revision < 0'),
  ),
  clientMutant(
    'createClient: a redirect takes the token to another origin',
    inFile('sdk/http/gateway-fetch.ts', 'url.origin === origin && authorization', 'authorization'),
  ),
  clientMutant(
    'a journal watch skips the entries that retention has dropped',
    inFile(
      'host/journal/journal-watch.ts',
      'if (allowTruncated) return [];',
      'if (firstSelectableSeq(this.#sources, {}) > 1) return [];',
    ),
  ),
  clientMutant(
    'client transactions: numbers are compared as text',
    inFile(
      'machines/kv/conditions.ts',
      'compare(parseStoredNumber(record?.value), is, number)',
      'record !== undefined && compare<string>(record.value, is, String(number))',
    ),
  ),
  clientMutant(
    'client transactions: a list without a limit is cut short',
    inFile('sdk/client/transactions/operations.ts', 'limit ?? pageMaxItems', 'limit ?? 100'),
  ),
];
