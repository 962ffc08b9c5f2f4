import type { ServerWritableStream } from '@grpc/grpc-js';
import { mebibyte } from '../../common/types.ts';
import type { AckEntriesReply } from '../../transport/generated/gossipraft/AckEntriesReply.ts';
import type { AckEntriesRequest__Output as AckRequest } from '../../transport/generated/gossipraft/AckEntriesRequest.ts';
import type { Refused } from '../../transport/generated/gossipraft/Refused.ts';
import { CountedWriter } from '../../transport/grpc/counted-writer.ts';
import { endWith } from './end-stream.ts';

type AckMessage = {
  readonly sequence: number;
  readonly position: { readonly term: number; readonly index: number };
  readonly result: Buffer;
};

/** Maximum size of the responses buffered for a client that is not reading. */
const backlogMaxBytes = 16 * mebibyte;
const ackOverheadBytes = 64;

/**
 * Batches acknowledgements that are produced together into one message. While a commit is pending,
 * it also sends keep-alives. A large entry can take long to replicate over a slow link, and the
 * client would otherwise presume the leader dead and resend it.
 */
export class AckStream {
  readonly #call: ServerWritableStream<AckRequest, AckEntriesReply>;
  readonly #writer: CountedWriter<AckEntriesReply>;
  readonly #timer: NodeJS.Timeout;
  #acks: AckMessage[] = [];
  #hasWritten = false;

  constructor(
    call: ServerWritableStream<AckRequest, AckEntriesReply>,
    options: { readonly intervalMs: number; readonly isBusy: () => boolean },
  ) {
    this.#call = call;
    this.#writer = new CountedWriter(call);
    this.#timer = setInterval(() => {
      if (!this.#hasWritten && options.isBusy()) this.#write([]);
      this.#hasWritten = false;
    }, options.intervalMs);
    // The initial empty message confirms the subscription: no later acknowledgement is missed.
    this.#write([]);
  }

  push(ack: AckMessage): void {
    this.#acks.push(ack);
    if (this.#acks.length === 1) queueMicrotask(() => this.#flush());
  }

  /** Ends the stream with the given reason. */
  end(ended: Refused): void {
    this.stop();
    endWith(this.#call, { ended });
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #flush(): void {
    const acks = this.#acks;
    this.#acks = [];
    this.#write(acks);
  }

  #write(acks: AckMessage[]): void {
    if (!this.#writer.isOpen) return;
    this.#hasWritten = true;
    // Disconnect a client that does not read, to bound memory. It gets its results by retrying.
    if (this.#writer.waitingBytes > backlogMaxBytes) this.#call.end();
    else this.#writer.write({ acks }, estimateBytes(acks));
  }
}

const estimateBytes = (acks: readonly AckMessage[]): number =>
  acks.reduce((sum, { result }) => sum + result.length + ackOverheadBytes, ackOverheadBytes);
