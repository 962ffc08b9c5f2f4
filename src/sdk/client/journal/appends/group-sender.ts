import { RequestProblem } from '../../../../api/core/problem.ts';
import { ClusterError } from '../../../../common/errors/cluster-error.ts';
import { onAbort } from '../../../../common/platform/abort.ts';
import { system } from '../../../../common/platform/system.ts';
import { getTimeLeftMs } from '../../../../common/platform/time-limit.ts';
import type { Attempt } from '../../../session/attempt.ts';
import {
  abortedWriteError,
  isTransient,
  isUnknown,
  UnrepeatableError,
} from '../../../session/retry.ts';
import { isTraceRefused } from '../../../trace-context.ts';
import type { AppendResult } from '../../transactions/operations.ts';
import type {
  ClientSession,
  TransactionResponseBody,
  Transport,
} from '../../transport/transport.ts';
import type { AppendGroup } from './append-group.ts';

/** `overtook`: the group had no effect, because it arrived before its predecessor was stored. */
export type GroupOutcome = 'stored' | 'overtook' | 'failed';

type Reply = TransactionResponseBody | RequestProblem | 'overtook';

/** A group in flight. Once its body has lost the traces, all retries keep that form. */
type GroupRequest = {
  readonly group: AppendGroup;
  body: string;
  hasTraces: boolean;
  isInDoubt: boolean;
};

/** How long groups are not pipelined, or not traced, after a gateway or the cluster has refused that. */
const refusalPauseMs = 10_000;
/** The errors with which releases up to 0.7.0, and clusters below feature level 16, refuse it. */
const unsupportedCodes = ['badParameter', 'level', 'notUnderstood', 'invalidOperation'];
/** Errors that every call of a group would also get alone. */
const commonCodes = ['unauthenticated', 'diskFull', 'staleToken', 'refused'];

const getCode = (error: unknown): string => Object(error).code;

/** Sends groups of appends, and ends each call whose outcome is then known. */
export class GroupSender {
  /** Why the latest attempt failed, unless a group has been stored since. */
  lastError: ClusterError | undefined;
  readonly #session: ClientSession;
  #pipelinesFromMs = 0;
  #tracesFromMs = 0;

  constructor(session: ClientSession) {
    this.#session = session;
  }

  /** Whether the cluster is expected to check the order of groups. */
  get canPipeline(): boolean {
    return system.now() >= this.#pipelinesFromMs;
  }

  /** Never rejects. The calls that have not ended afterwards must be sent again. */
  async send(group: AppendGroup): Promise<GroupOutcome> {
    const { link, predecessor, calls } = group;
    try {
      const reply = await this.#write(group);
      if (reply === 'overtook') {
        if (!calls[0].isInDoubt) link.failure = 'rejected';
        return reply;
      }
      if (reply instanceof RequestProblem) throw reply;
      const result = reply.results[0] as AppendResult & { readonly batch: string };
      // A repeated idempotency key returns an older batch, and says nothing about the predecessor.
      link.isStored = (predecessor?.isStored ?? true) || result.batch === link.batchId;
      this.lastError = undefined;
      group.succeed(result);
      return 'stored';
    } catch (error) {
      const isRejected = Object(error).outcome === 'rejected' && !calls[0].isInDoubt;
      link.failure = isRejected ? 'rejected' : 'unknown';
      failOrSplit(group, error);
      return 'failed';
    }
  }

  #write(group: AppendGroup): Promise<Reply> {
    const [first] = group.calls;
    const { idempotencyKey, deadlineMs } = first;
    const timeoutMs = getTimeLeftMs(deadlineMs);
    const options = { idempotencyKey, timeoutMs, signal: watchSignals(group) };
    // Traces split a group into batches, so it must be one that clusters without streams refuse.
    const canSplit = group.calls.length === 1 || group.link.batchId !== undefined;
    const hasTraces =
      canSplit &&
      group.hasTraces &&
      // The body that belongs to a caller's key must not depend on the time.
      (idempotencyKey !== undefined || system.now() >= this.#tracesFromMs);
    const request = { group, body: group.encode(hasTraces), hasTraces, isInDoubt: false };
    return this.#session.write<Reply>(options, async (transport, attempt) => {
      try {
        return await this.#attemptWithTraces(transport, attempt, request);
      } catch (error) {
        request.isInDoubt ||= isUnknown(error);
        if (isTransient(error)) this.lastError = error;
        const abort = readAbort(group, error);
        if (abort === undefined) throw error;
        // The cluster records an abort in a slot, so that no earlier attempt can take effect. It does
        // not record one under a caller's key.
        first.isInDoubt ||= request.isInDoubt && idempotencyKey !== undefined;
        return abort;
      }
    });
  }

  /** Repeats the attempt without the traces if the gateway does not know them. */
  #attemptWithTraces(
    transport: Transport,
    attempt: Attempt,
    request: GroupRequest,
  ): Promise<Reply> {
    const reply = this.#attempt(transport, attempt, request);
    if (!request.hasTraces) return reply;
    const endsAtMs = system.now() + attempt.timeoutMs;
    return reply.catch((error: unknown) => {
      if (!isTraceRefused(error)) throw error;
      this.#tracesFromMs = system.now() + refusalPauseMs;
      dropTraces(request);
      return this.#attempt(transport, { ...attempt, timeoutMs: getTimeLeftMs(endsAtMs) }, request);
    });
  }

  async #attempt(transport: Transport, attempt: Attempt, request: GroupRequest): Promise<Reply> {
    const { group, body, isInDoubt } = request;
    const { link, predecessor } = group;
    if (link.batchId === undefined) return transport.transact(body, attempt);
    const follows = predecessor?.isStored ? undefined : predecessor?.batchId;
    const endsAtMs = system.now() + attempt.timeoutMs;
    try {
      return await transport.transact(body, attempt, { batch: link.batchId, follows });
    } catch (error) {
      if (!unsupportedCodes.includes(getCode(error))) throw error;
    }
    this.#pipelinesFromMs = system.now() + refusalPauseMs;
    const timeoutMs = getTimeLeftMs(endsAtMs);
    if (follows === undefined) {
      if (group.calls.length > 1) dropTraces(request);
      return transport.transact(request.body, { ...attempt, timeoutMs });
    }
    if (!isInDoubt || predecessor?.failure === 'rejected') return 'overtook';
    if (predecessor?.failure === 'unknown')
      throw new UnrepeatableError('outcomeUnknown', 'this append and an earlier one may be stored');
    // Only a retry of this request can tell whether its earlier attempt was stored.
    throw new ClusterError('overloaded', 'an earlier append is still in flight');
  }
}

/** If an earlier attempt has stored the other body, the cluster refuses this one, and the outcome is unknown. */
function dropTraces(request: GroupRequest): void {
  request.hasTraces = false;
  request.body = request.group.encode(false);
}

/** Recognises the errors with which the state machine aborts a group. */
function readAbort({ predecessor, calls }: AppendGroup, error: unknown): Reply | undefined {
  if (!(error instanceof RequestProblem)) return undefined;
  if (error.code === 'preconditionFailed' && predecessor !== undefined) return 'overtook';
  if (error.code !== 'streamConflict') return undefined;
  // The predecessor may yet store the entry that `after` names.
  const isEarly = predecessor !== undefined && (error.last ?? 0) < (calls[0].target.after ?? 0);
  return isEarly ? 'overtook' : error;
}

/** One call can make the cluster reject its whole group. Smaller groups then isolate that call. */
function failOrSplit({ calls }: AppendGroup, error: unknown): void {
  const code = getCode(error);
  const isCommon =
    calls.length === 1 ||
    Object(error).outcome !== 'rejected' ||
    isTransient(error) ||
    commonCodes.includes(code) ||
    (code === 'permissionDenied' &&
      calls.every(({ target }) => target.stream === calls[0].target.stream));
  const isConflict = code === 'streamConflict' && calls.some(call => call.isConditional);
  for (const call of calls) {
    if (isCommon) call.fail(error);
    else if (!isConflict) call.groupMax = Math.ceil(calls.length / 2);
    else if (call.isConditional) call.groupMax = 1;
  }
}

/** Ends each call when its signal aborts. Returns a signal that aborts once all have. */
function watchSignals({ calls }: AppendGroup): AbortSignal | undefined {
  if (calls.length === 1) return calls[0].signal;
  const controller = calls.every(({ signal }) => signal) ? new AbortController() : undefined;
  for (const call of calls) {
    const { signal } = call;
    if (signal === undefined) continue;
    call.stopWatching = onAbort(signal, () => {
      call.fail(abortedWriteError(signal));
      if (calls.every(({ hasEnded }) => hasEnded)) controller?.abort();
    });
  }
  return controller?.signal;
}
