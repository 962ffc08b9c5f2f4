import type { BufferHolder } from '../../common/memory/buffer-holder.ts';

/** The writable side of a gRPC stream. */
export type MessageStream<Message> = {
  write(message: Message, onFlushed: () => void): unknown;
  readonly writableEnded: boolean;
  readonly cancelled?: boolean;
};

/**
 * Writes to a stream and counts the bytes still buffered. The stream's own `writableLength` counts
 * messages regardless of size.
 */
export class CountedWriter<Message> {
  readonly #stream: MessageStream<Message>;
  readonly #holder: BufferHolder | undefined;
  #bufferedBytes = 0;

  /** With a `holder`, the bytes also count in the buffer budget. */
  constructor(stream: MessageStream<Message>, holder?: BufferHolder) {
    this.#holder = holder;
    holder?.setState('awaitsClient');
    this.#stream = stream;
  }

  /** Bytes that were written and have not left this process. */
  get waitingBytes(): number {
    return this.#bufferedBytes;
  }

  get isOpen(): boolean {
    return !this.#stream.writableEnded && this.#stream.cancelled !== true;
  }

  write(message: Message, sizeBytes: number, onFlushed?: () => void): void {
    if (!this.isOpen) return;
    this.#bufferedBytes += sizeBytes;
    this.#holder?.add(sizeBytes);
    this.#stream.write(message, () => {
      this.#bufferedBytes -= sizeBytes;
      this.#holder?.add(-sizeBytes);
      this.#holder?.setState('awaitsClient');
      onFlushed?.();
    });
  }
}
