import { mebibyte } from '../../common/types.ts';
import type { Envelope, PullBatch, PullRefused } from '../../consensus/state/types.ts';
import type { PullEntriesReply as WireReply } from '../generated/gossipraft/PullEntriesReply.ts';
import { CountedWriter, type MessageStream } from '../grpc/counted-writer.ts';
import { pieceMaxBytes } from '../wire/chunks.ts';
import { writeEnvelope } from '../wire/gossip.ts';
import { writePullReply } from '../wire/messages.ts';

type PullAnswer = {
  readonly envelope: Envelope;
  readonly body: PullBatch | PullRefused;
  readonly sizeBytes: number;
};

/**
 * The maximum bytes queued for a puller. It exceeds the flow-control window, so only a dead puller
 * loses replies.
 */
const backlogMaxBytes = 32 * mebibyte;
/** The maximum bytes handed to the connection at once: just enough to keep it busy. */
const underWayMaxBytes = 2 * pieceMaxBytes;
const messageOverheadBytes = 512;

/**
 * The ordered queue of replies to one puller. It writes a few chunks at a time, so that queued
 * replies can be discarded when the puller opens a new stream, and a large entry is never encoded
 * all at once.
 */
export class PullAnswers {
  readonly #writer: CountedWriter<WireReply>;
  #pullId = 0;
  #waiting: PullAnswer[] = [];
  #waitingBytes = 0;
  /** The remaining chunks of the reply being sent. */
  #parts: Iterator<WireReply> | undefined;

  constructor(stream: MessageStream<WireReply>) {
    this.#writer = new CountedWriter(stream);
  }

  send(envelope: Envelope, body: PullBatch | PullRefused): void {
    if (body.pullId !== this.#pullId) this.#beginAnew(body.pullId);
    const sizeBytes = sizeOf(body);
    if (this.#waitingBytes + sizeBytes > backlogMaxBytes && this.#waitingBytes > 0) return;
    this.#waiting.push({ envelope, body, sizeBytes });
    this.#waitingBytes += sizeBytes;
    this.#pump();
  }

  /** Discards the queued replies because the puller has opened a new stream. */
  #beginAnew(pullId: number): void {
    this.#pullId = pullId;
    this.#waiting = [];
    this.#waitingBytes = 0;
    this.#parts = undefined;
  }

  #pump(): void {
    while (this.#writer.isOpen && this.#writer.waitingBytes < underWayMaxBytes) {
      const next = this.#next();
      if (next === undefined) return;
      this.#writer.write(next, sizeOfMessage(next), () => this.#pump());
    }
  }

  #next(): WireReply | undefined {
    for (;;) {
      const part = this.#parts?.next();
      if (part?.done === false) return part.value;
      const answer = this.#waiting.shift();
      if (answer === undefined) return undefined;
      this.#waitingBytes -= answer.sizeBytes;
      this.#parts = messagesOf(answer);
    }
  }
}

function* messagesOf({ envelope, body }: PullAnswer): Generator<WireReply> {
  const wire = writeEnvelope(envelope);
  for (const part of writePullReply(body)) yield { envelope: wire, ...part };
}

const sizeOf = (body: PullBatch | PullRefused): number =>
  body.type === 'pullRefused' ? messageOverheadBytes : sizeOfPayloads(body.entries);

const sizeOfMessage = ({ batch }: WireReply): number =>
  sizeOfPayloads((batch?.entries ?? []) as readonly { readonly payload: Uint8Array }[]);

const sizeOfPayloads = (entries: readonly { readonly payload: Uint8Array }[]): number =>
  entries.reduce((sum, { payload }) => sum + payload.length, messageOverheadBytes);
