import type { ServerDuplexStream } from '@grpc/grpc-js';
import type { BufferHolder } from '../../../common/memory/buffer-holder.ts';
import { isBacklogFull } from '../../../common/memory/outbox.ts';
import { system } from '../../../common/platform/system.ts';
import { scheduler } from '../../../common/scheduling/scheduler.ts';
import { mapInSteps } from '../../../common/steps.ts';
import { mebibyte } from '../../../common/types.ts';
import { readLimits } from '../../../host/queries.ts';
import type { NumberedQuery__Output as NumberedQuery } from '../../../transport/generated/gossipraft/NumberedQuery.ts';
import type { NumberedReply } from '../../../transport/generated/gossipraft/NumberedReply.ts';
import type { QueriesReply } from '../../../transport/generated/gossipraft/QueriesReply.ts';
import type { QueriesRequest__Output as QueriesRequest } from '../../../transport/generated/gossipraft/QueriesRequest.ts';
import type { QueryReply } from '../../../transport/generated/gossipraft/QueryReply.ts';
import { CountedWriter } from '../../../transport/grpc/counted-writer.ts';
import { RpcCaller } from '../../access/rpc-caller.ts';
import type { ServerContext } from '../../core/server-context.ts';
import { CallBuffers } from '../call-buffers.ts';
import type { StreamHandler } from '../handlers.ts';
import { createRefusal } from '../rejections.ts';
import { executeQuery } from './query.ts';
import { runWithinBudget } from './query-result.ts';

type Call = ServerDuplexStream<QueriesRequest, QueriesReply>;

/** Backpressure limit: above this many unread bytes, the stream stops reading and encoding. */
const backlogMaxBytes = 16 * mebibyte;
/** Size of the responses encoded per event-loop iteration, so that heartbeats are not delayed. */
const messageMaxBytes = mebibyte;
/** The same while the buffer budget is tight. */
const tightMessageMaxBytes = 64 * 1024;
/**
 * Maximum number of in-flight queries per stream. Queries can wait for an entry to be applied. A
 * gateway's stream keeps room for cheap ones when the queue of expensive ones is full.
 */
export const inFlightQueriesMax = 2 * readLimits.waitingMax;
export const tooManyQueriesRefusal = createRefusal(
  'REFUSAL_OVERLOADED',
  `this client already has the maximum of ${inFlightQueriesMax} queries in flight`,
);
export const inlineQueriesMax = 64;
const replyOverheadBytes = 64;

/**
 * Handles Queries, which multiplexes many reads over one stream. A gRPC call costs about ten times
 * as much as reading a key, so the responses of one event-loop iteration share a message.
 */
export const createQueriesHandler =
  (context: ServerContext) =>
  (call: Call): StreamHandler<QueriesRequest> => {
    const sender = new RpcCaller(call);
    const responses = new ResponseBatcher(call);
    call.on('error', () => undefined);
    return {
      handle: ({ queries: batch }) => {
        const receivedAtMs = system.now();
        const start = (request: NumberedQuery): void =>
          handleQuery(context, request, receivedAtMs, responses, sender);
        if (batch.length <= inlineQueriesMax)
          return context.requests.confirmTogether(() => batch.forEach(start));
        // Each query may be cheap, but very many of them are not.
        const steps = mapInSteps(batch, request => {
          // While the batch was queued, the stream may have closed or the deadline may have passed.
          if (responses.isOpen && system.now() < receivedAtMs + request.leftMs) start(request);
        });
        responses.holdRequests(scheduler.run(batch.length, steps).catch(context.onRequestError));
      },
      reject: ({ queries: batch }, refusal) => {
        const nowMs = system.now();
        for (const { id, leftMs: remainingMs } of batch) {
          responses.add(id, nowMs + remainingMs, () => ({ refused: refusal }));
        }
      },
    };
  };

function handleQuery(
  context: ServerContext,
  { id, leftMs, query }: NumberedQuery,
  receivedAtMs: number,
  responses: ResponseBatcher,
  sender: RpcCaller,
) {
  const deadlineMs = receivedAtMs + leftMs;
  if (query === null) {
    const refusal = createRefusal('REFUSAL_INVALID', 'the request contains no query');
    responses.add(id, deadlineMs, () => ({ refused: refusal }));
  } else if (responses.inFlight >= inFlightQueriesMax) {
    responses.add(id, deadlineMs, () => ({ refused: tooManyQueriesRefusal }));
  } else {
    responses.inFlight += 1;
    const caller = sender.forward(query.token);
    void runWithinBudget(
      {
        deadlineMs,
        execute: timeoutMs => executeQuery(context, query, timeoutMs, caller),
        openHolder: () => responses.buffers.open('result', caller, query.name),
        onReply: (reply, holder) => {
          responses.inFlight -= 1;
          responses.add(id, deadlineMs, () => reply.encode(), holder);
        },
      },
      Math.max(0, deadlineMs - system.now()),
    );
  }
}

type PendingResponse = {
  readonly id: number;
  /** The client's deadline, in `system.now()` time. A later response is dropped. */
  readonly deadlineMs: number;
  /** Encodes the response. */
  readonly encode: () => QueryReply;
  /** Counts a large result until it is encoded. */
  readonly holder: BufferHolder | undefined;
};

const getSizeClass = ({ holder }: PendingResponse): number =>
  Math.floor(Math.log2(holder?.bytes || 1) / 3);
const compareSizeClasses = (a: PendingResponse, b: PendingResponse): number =>
  getSizeClass(a) - getSizeClass(b);

/** Batches the responses to one client and applies backpressure. */
class ResponseBatcher {
  inFlight = 0;
  readonly buffers: CallBuffers;
  readonly #call: Call;
  readonly #backlog: BufferHolder;
  readonly #writer: CountedWriter<QueriesReply>;
  #pendingResponses: PendingResponse[] = [];
  #hasLargeResponse = false;
  #isSendScheduled = false;
  #isHeld = false;

  constructor(call: Call) {
    this.#call = call;
    this.buffers = new CallBuffers(call, 'Queries');
    this.#backlog = this.buffers.open('result');
    this.#writer = new CountedWriter(call, this.#backlog);
  }

  get isOpen(): boolean {
    return this.#writer.isOpen;
  }

  add(
    id: number,
    deadlineMs: number,
    encode: PendingResponse['encode'],
    holder?: BufferHolder,
  ): void {
    if (!this.#writer.isOpen) return void (holder && this.buffers.release(holder));
    this.#pendingResponses.push({ id, deadlineMs, encode, holder });
    this.#hasLargeResponse ||= holder !== undefined;
    this.#scheduleSend();
  }

  /** Reads no further message until `work` ends. */
  holdRequests(work: Promise<unknown>): void {
    this.#isHeld = true;
    this.#call.pause();
    void work.then(() => {
      this.#isHeld = false;
      if (!this.#isFull) this.#call.resume();
    });
  }

  get #isFull(): boolean {
    return isBacklogFull(this.#backlog, backlogMaxBytes);
  }

  #scheduleSend(): void {
    if (this.#isSendScheduled || this.#pendingResponses.length === 0) return;
    if (this.#isFull) return void this.#call.pause();
    if (!this.#writer.isOpen) return;
    this.#isSendScheduled = true;
    const send = (): void => {
      this.#isSendScheduled = false;
      this.#send();
    };
    system.setImmediate(() => {
      const isLong = this.#hasLargeResponse || this.#pendingResponses.length > inlineQueriesMax;
      if (isLong) void scheduler.admit('Queries').then(send);
      else send();
    });
  }

  #send(): void {
    // A gateway sends the queries of all its clients on one stream, so small responses go first.
    if (this.#hasLargeResponse) this.#pendingResponses.sort(compareSizeClasses);
    const nowMs = system.now();
    const replies: NumberedReply[] = [];
    let [sizeBytes, handledCount] = [0, 0];
    const maxBytes = this.#backlog.budget.isTight ? tightMessageMaxBytes : messageMaxBytes;
    for (const { id, deadlineMs, encode, holder } of this.#pendingResponses) {
      if (sizeBytes >= maxBytes) break;
      handledCount += 1;
      if (holder !== undefined) this.buffers.release(holder);
      if (deadlineMs <= nowMs) continue;
      const reply = encode();
      const replyBytes = replyOverheadBytes + (reply.answer?.fields?.length ?? 0);
      // Send a large response in its own message: together with others it could exceed the gRPC
      // size limit.
      if (replyBytes > messageMaxBytes) {
        this.#write(replies.splice(0), sizeBytes);
        this.#write([{ id, reply }], replyBytes);
        break;
      }
      replies.push({ id, reply });
      sizeBytes += replyBytes;
    }
    this.#pendingResponses =
      handledCount === this.#pendingResponses.length
        ? []
        : this.#pendingResponses.slice(handledCount);
    this.#hasLargeResponse &&= this.#pendingResponses.length > 0;
    this.#write(replies, sizeBytes);
    this.#scheduleSend();
  }

  #write(replies: NumberedReply[], sizeBytes: number): void {
    if (replies.length === 0) return;
    this.#writer.write({ replies }, sizeBytes, () => {
      if (this.#isFull) return;
      if (!this.#isHeld) this.#call.resume();
      this.#scheduleSend();
    });
    if (this.#isFull) this.#call.pause();
  }
}
