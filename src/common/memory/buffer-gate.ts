import { type BufferHolder, uncountedMaxBytes } from './buffer-holder.ts';

/**
 * Admits the messages of a stream to the buffer budget. The size of a message is known only once it
 * has been produced, so the stream drops one that does not fit and produces it again later.
 */
export class BufferGate {
  readonly #reservation: BufferHolder;
  readonly #onRoom: () => void;

  /** `onRoom` is called when the memory for a refused message has been reserved. */
  constructor(reservation: BufferHolder, onRoom: () => void) {
    this.#reservation = reservation;
    this.#onRoom = onRoom;
  }

  get isWaiting(): boolean {
    return this.#reservation.isWaiting;
  }

  /** Returns whether the message may be buffered. If so, the caller must count it at once. */
  pass(bytes: number): boolean {
    const reservation = this.#reservation;
    if (bytes <= uncountedMaxBytes) return true;
    if (reservation.isWaiting) return false;
    if (reservation.bytes > 0 || reservation.tryAdd(bytes)) {
      reservation.resize(0);
      return true;
    }
    void reservation.waitFor(bytes).then(hasRoom => hasRoom && this.#onRoom());
    return false;
  }

  /** Frees the reserved memory, if the stream cannot use it now. */
  release(): void {
    if (!this.isWaiting) this.#reservation.resize(0);
  }

  close(): void {
    this.#reservation.close();
  }
}
