import { mebibyte } from '../../common/types.ts';
import type { Envelope, PullBatch, PullRefused } from '../../consensus/state/types.ts';
import type { PullEntriesReply as WireReply } from '../generated/gossipraft/PullEntriesReply.ts';
import { CountedWriter, type MessageStream } from '../grpc/counted-writer.ts';
import { chunkMaxBytes } from '../wire/chunks.ts';
import type { EnvelopeWriter } from '../wire/envelope-stream.ts';
import { writePullReply } from '../wire/messages.ts';

type QueuedReply = {
  readonly envelope: Envelope;
  readonly body: PullBatch | PullRefused;
  readonly sizeBytes: number;
};

/**
 * Maximum bytes queued for a follower that pulls log entries. It exceeds the flow-control window,
 * so replies are dropped only if the follower is dead.
 */
const backlogMaxBytes = 32 * mebibyte;
/** The maximum bytes handed to the connection at once: just enough to keep it busy. */
const inFlightMaxBytes = 2 * chunkMaxBytes;
const messageOverheadBytes = 512;

/**
 * The ordered queue of replies to one follower that pulls log entries. It writes a few chunks at a
 * time, so that queued replies can be discarded when the follower opens a new stream, and a large
 * entry is never encoded all at once.
 */
export class PullReplyQueue {
  readonly #writer: CountedWriter<WireReply>;
  readonly #envelopes: EnvelopeWriter;
  #pullId = 0;
  #queuedReplies: QueuedReply[] = [];
  #queuedBytes = 0;
  /** The remaining chunks of the reply being sent. */
  #chunks: Iterator<WireReply> | undefined;

  constructor(stream: MessageStream<WireReply>, envelopes: EnvelopeWriter) {
    this.#envelopes = envelopes;
    this.#writer = new CountedWriter(stream);
  }

  send(envelope: Envelope, body: PullBatch | PullRefused): void {
    if (body.pullId !== this.#pullId) this.#reset(body.pullId);
    const sizeBytes = replySizeBytes(body);
    if (this.#queuedBytes + sizeBytes > backlogMaxBytes && this.#queuedBytes > 0) return;
    this.#queuedReplies.push({ envelope, body, sizeBytes });
    this.#queuedBytes += sizeBytes;
    this.#flushQueue();
  }

  /** Discards the queued replies because the follower has opened a new stream. */
  #reset(pullId: number): void {
    this.#pullId = pullId;
    this.#queuedReplies = [];
    this.#queuedBytes = 0;
    this.#chunks = undefined;
  }

  #flushQueue(): void {
    while (this.#writer.isOpen && this.#writer.waitingBytes < inFlightMaxBytes) {
      const wireReply = this.#nextReply();
      if (wireReply === undefined) return;
      this.#writer.write(wireReply, sizeOfMessage(wireReply), () => this.#flushQueue());
    }
  }

  #nextReply(): WireReply | undefined {
    for (;;) {
      const chunk = this.#chunks?.next();
      if (chunk?.done === false) return chunk.value;
      const reply = this.#queuedReplies.shift();
      if (reply === undefined) return undefined;
      this.#queuedBytes -= reply.sizeBytes;
      this.#chunks = encodeReply(reply, this.#envelopes);
    }
  }
}

function* encodeReply(
  { envelope, body }: QueuedReply,
  envelopes: EnvelopeWriter,
): Generator<WireReply> {
  for (const chunk of writePullReply(body)) yield { envelope: envelopes.write(envelope), ...chunk };
}

const replySizeBytes = (body: PullBatch | PullRefused): number =>
  body.type === 'pullRefused' ? messageOverheadBytes : sizeOfPayloads(body.entries);

const sizeOfMessage = ({ batch }: WireReply): number =>
  sizeOfPayloads((batch?.entries ?? []) as readonly { readonly payload: Uint8Array }[]);

const sizeOfPayloads = (entries: readonly { readonly payload: Uint8Array }[]): number =>
  entries.reduce((sum, { payload }) => sum + payload.length, messageOverheadBytes);
