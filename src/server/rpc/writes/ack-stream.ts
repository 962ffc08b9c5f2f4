import type { ServerWritableStream } from '@grpc/grpc-js';
import { startPolling } from '../../../common/platform/polling.ts';
import { mebibyte } from '../../../common/types.ts';
import type { AckEntriesReply } from '../../../transport/generated/gossipraft/AckEntriesReply.ts';
import type { AckEntriesRequest__Output as AckRequest } from '../../../transport/generated/gossipraft/AckEntriesRequest.ts';
import type { Refused } from '../../../transport/generated/gossipraft/Refused.ts';
import { CountedWriter } from '../../../transport/grpc/counted-writer.ts';
import { CallBuffers } from '../call-buffers.ts';
import { endStreamWith } from '../end-stream.ts';

type AckMessage = {
  readonly sequence: number;
  readonly position: { readonly term: number; readonly index: number };
  readonly result: Buffer;
  readonly journalEpoch?: string;
};

/** Maximum size of the responses buffered for a client that is not reading. */
const backlogMaxBytes = 16 * mebibyte;
const ackOverheadBytes = 64;

/**
 * Batches acknowledgements that are produced together into one message. While writes are pending,
 * it also sends keep-alives. A large entry can take long to replicate over a slow link, and the
 * client would otherwise presume the leader dead and resend it.
 */
export class AckStream {
  readonly #call: ServerWritableStream<AckRequest, AckEntriesReply>;
  readonly #writer: CountedWriter<AckEntriesReply>;
  readonly #stopKeepAlives: () => void;
  #pendingAcks: AckMessage[] = [];
  #hasWrittenRecently = false;

  constructor(
    call: ServerWritableStream<AckRequest, AckEntriesReply>,
    options: { readonly intervalMs: number; readonly isBusy: () => boolean },
  ) {
    this.#call = call;
    this.#writer = new CountedWriter(call, new CallBuffers(call, 'AckEntries').open('response'));
    this.#stopKeepAlives = startPolling(options.intervalMs, () => {
      if (!this.#hasWrittenRecently && options.isBusy()) this.#write([]);
      this.#hasWrittenRecently = false;
    });
    // The initial empty message confirms the subscription: no later acknowledgement is missed.
    this.#write([]);
  }

  push(ack: AckMessage): void {
    this.#pendingAcks.push(ack);
    if (this.#pendingAcks.length === 1) queueMicrotask(() => this.#flush());
  }

  /** Ends the stream with the given reason. */
  end(refusal: Refused): void {
    this.stop();
    endStreamWith(this.#call, { ended: refusal });
  }

  stop(): void {
    this.#stopKeepAlives();
  }

  #flush(): void {
    const acks = this.#pendingAcks;
    this.#pendingAcks = [];
    this.#write(acks);
  }

  #write(acks: AckMessage[]): void {
    if (!this.#writer.isOpen) return;
    this.#hasWrittenRecently = true;
    // Disconnect a client that does not read, to bound memory. It gets its results by retrying.
    if (this.#writer.waitingBytes > backlogMaxBytes) this.#call.end();
    else this.#writer.write({ acks }, estimateBytes(acks));
  }
}

const estimateBytes = (acks: readonly AckMessage[]): number =>
  acks.reduce((sum, { result }) => sum + result.length + ackOverheadBytes, ackOverheadBytes);
