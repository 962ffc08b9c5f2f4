import type { ServerDuplexStream } from '@grpc/grpc-js';
import { mebibyte } from '../../common/types.ts';
import type { NumberedQuery__Output as NumberedQuery } from '../../transport/generated/gossipraft/NumberedQuery.ts';
import type { NumberedReply } from '../../transport/generated/gossipraft/NumberedReply.ts';
import type { QueriesReply } from '../../transport/generated/gossipraft/QueriesReply.ts';
import type { QueriesRequest__Output as QueriesRequest } from '../../transport/generated/gossipraft/QueriesRequest.ts';
import type { QueryReply } from '../../transport/generated/gossipraft/QueryReply.ts';
import { CountedWriter } from '../../transport/grpc/counted-writer.ts';
import type { ServerContext } from '../core/server-context.ts';
import type { Conversation } from './handlers.ts';
import { findAnswer } from './query.ts';
import { refused } from './rejections.ts';

type Call = ServerDuplexStream<QueriesRequest, QueriesReply>;

/** Backpressure limit: above this many unread bytes, the stream stops reading and encoding. */
const backlogMaxBytes = 16 * mebibyte;
/** Size of the responses encoded per event-loop iteration, so that heartbeats are not delayed. */
const messageMaxBytes = mebibyte;
/** Maximum number of in-flight queries per stream. Queries can wait for an entry to be applied. */
const underWayMax = 10_000;
const replyOverheadBytes = 64;

/**
 * Handles Queries, which multiplexes many reads over one stream. A gRPC call costs about ten times
 * as much as reading a key, so the responses of one event-loop iteration share a message.
 */
export const queries =
  (context: ServerContext) =>
  (call: Call): Conversation<QueriesRequest> => {
    const answers = new Answers(call);
    call.on('error', () => undefined);
    return {
      take: ({ queries: asked }) => {
        for (const one of asked) answer(context, one, answers);
      },
      refuse: ({ queries: asked }, refusal) => {
        const nowMs = performance.now();
        for (const { id, leftMs } of asked) {
          answers.add(id, nowMs + leftMs, () => ({ refused: refusal }));
        }
      },
    };
  };

function answer(context: ServerContext, { id, leftMs, query }: NumberedQuery, answers: Answers) {
  const endsAtMs = performance.now() + leftMs;
  if (query === null) {
    const refusal = refused('REFUSAL_INVALID', 'the request contains no query');
    answers.add(id, endsAtMs, () => ({ refused: refusal }));
  } else if (answers.underWay >= underWayMax) {
    const text = `this client already has the maximum of ${underWayMax} queries in flight`;
    answers.add(id, endsAtMs, () => ({ refused: refused('REFUSAL_OVERLOADED', text) }));
  } else {
    answers.underWay += 1;
    const tell = (make: Found['make']): void => {
      answers.underWay -= 1;
      answers.add(id, endsAtMs, make);
    };
    void findAnswer(context, query, leftMs).then(tell);
  }
}

type Found = {
  readonly id: number;
  /** The client's deadline, in `performance.now()` time. A later response is dropped. */
  readonly endsAtMs: number;
  /** Encodes the response. */
  readonly make: () => QueryReply;
};

/** Batches the responses to one client and applies backpressure. */
class Answers {
  underWay = 0;
  readonly #call: Call;
  readonly #writer: CountedWriter<QueriesReply>;
  #found: Found[] = [];
  #isScheduled = false;

  constructor(call: Call) {
    this.#call = call;
    this.#writer = new CountedWriter(call);
  }

  add(id: number, endsAtMs: number, make: Found['make']): void {
    this.#found.push({ id, endsAtMs, make });
    this.#sendSoon();
  }

  #sendSoon(): void {
    if (this.#isScheduled || this.#found.length === 0) return;
    if (this.#writer.waitingBytes > backlogMaxBytes) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      this.#send();
    });
  }

  #send(): void {
    const nowMs = performance.now();
    const replies: NumberedReply[] = [];
    let [sizeBytes, count] = [0, 0];
    for (const { id, endsAtMs, make } of this.#found) {
      if (sizeBytes >= messageMaxBytes) break;
      count += 1;
      if (endsAtMs <= nowMs) continue;
      const reply = make();
      const replyBytes = replyOverheadBytes + (reply.answer?.fields?.length ?? 0);
      // A large response travels alone: together with others it could exceed the gRPC limit.
      if (replyBytes > messageMaxBytes) {
        this.#write([{ id, reply }], replyBytes);
        break;
      }
      replies.push({ id, reply });
      sizeBytes += replyBytes;
    }
    this.#found = count === this.#found.length ? [] : this.#found.slice(count);
    if (replies.length > 0) this.#write(replies, sizeBytes);
    this.#sendSoon();
  }

  #write(replies: NumberedReply[], sizeBytes: number): void {
    this.#writer.write({ replies }, sizeBytes, () => {
      if (this.#writer.waitingBytes > backlogMaxBytes) return;
      this.#call.resume();
      this.#sendSoon();
    });
    if (this.#writer.waitingBytes > backlogMaxBytes) this.#call.pause();
  }
}
