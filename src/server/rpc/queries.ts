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

/** Answers that one client has not taken yet; no more are made, or queries read, until it does. */
const backlogMaxBytes = 16 * mebibyte;
/** What is made in one turn of the event loop, and sent in one message: heartbeats go on. */
const messageMaxBytes = mebibyte;
/** Queries of one client that are being answered: some wait for an entry of the log. */
const underWayMax = 10_000;
const replyOverheadBytes = 64;

/**
 * Queries: many to a message. A call for each query costs some ten times as much as the answer to
 * a key; so the answers of a turn of the event loop leave together.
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
    const refusal = refused('REFUSAL_INVALID', 'there is no query');
    answers.add(id, endsAtMs, () => ({ refused: refusal }));
  } else if (answers.underWay >= underWayMax) {
    const text = `${underWayMax} queries of this client are being answered already`;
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
  /** On the clock of `performance`: nobody waits for it any longer. */
  readonly endsAtMs: number;
  /** Puts it into bytes. */
  readonly make: () => QueryReply;
};

/** What is on its way to one client. */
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
