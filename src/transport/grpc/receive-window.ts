import type { Http2Session, Http2Stream } from 'node:http2';
import type { BufferBudget } from '../../common/memory/buffer-budget.ts';
import type { BufferHolder, BufferOwner } from '../../common/memory/buffer-holder.ts';
import { mebibyte } from '../../common/types.ts';

/** The HTTP/2 default, which lets a client upload under 0.5 MB/s over a round trip of 140 ms. */
export const initialWindowBytes = 65_535;
const windowMaxBytes = 4 * mebibyte;
/** A window is large enough for about 64 MB/s, so it does not grow within one zone. */
const windowBytesPerMs = 64 * 1024;
/** Windows grow only while this part of the budget suffices for them and all other data. */
const budgetFraction = 1 / 4;
const checkIntervalMs = 1000;
/** A window shrinks again after this many checks without an upload. */
const idleChecksMax = 10;

/**
 * Opens the receive window of one connection while a distant client uploads. A call that is not read
 * can buffer a whole window, so the buffer budget holds one for each call with a stream of requests,
 * and one for all other calls. Those are read at once unless the budget is tight.
 */
export class ReceiveWindow {
  readonly #session: Http2Session;
  readonly #budget: BufferBudget;
  readonly #owner: BufferOwner;
  readonly #requestStreams = new Set<Http2Stream>();
  #wantedBytes: number | undefined;
  #windowBytes = initialWindowBytes;
  #holder: BufferHolder | undefined;
  #timer: NodeJS.Timeout | undefined;
  /** The bytes that have arrived since `#countedSinceMs`. */
  #receivedBytes = 0;
  #countedSinceMs = 0;
  #idleChecks = 0;

  constructor(session: Http2Session, budget: BufferBudget, owner: BufferOwner) {
    this.#session = session;
    this.#budget = budget;
    this.#owner = owner;
    session.once('close', () => this.#release());
  }

  addRequestStream(stream: Http2Stream): void {
    this.#requestStreams.add(stream);
    stream.once('close', () => this.#requestStreams.delete(stream));
    if (this.#isOpen) this.#open();
  }

  /** Records that a part of a request has been read. */
  count(bytes: number): void {
    if (this.#isOpen && this.#budget.isTight) this.#setWindow(initialWindowBytes);
    this.#receivedBytes += bytes;
    if (this.#receivedBytes < initialWindowBytes / 2) return;
    const nowMs = performance.now();
    const isUploading = bytes > 8192 || nowMs - this.#countedSinceMs < checkIntervalMs / 2;
    this.#receivedBytes = 0;
    this.#countedSinceMs = nowMs;
    if (!isUploading) return;
    this.#idleChecks = 0;
    if (this.#wantedBytes === undefined) this.#measure();
    else if (!this.#isOpen) this.#open();
  }

  get #isOpen(): boolean {
    return this.#windowBytes > initialWindowBytes;
  }

  #measure(): void {
    if (this.#session.closed || this.#session.destroyed) return;
    this.#wantedBytes = 0;
    this.#session.ping((error, roundTripMs) => {
      if (error !== null) return;
      this.#wantedBytes = Math.min(windowMaxBytes, Math.floor(roundTripMs) * windowBytesPerMs);
      this.#open();
    });
  }

  /** Sets the largest useful window for which the budget has room. */
  #open(): void {
    const budget = this.#budget;
    const heldBytes = this.#holder?.bytes ?? 0;
    const roomBytes = budgetFraction * budget.maxBytes - budget.usedBytes + heldBytes;
    const windowCount = this.#requestStreams.size + 1;
    const bytes = Math.min(this.#wantedBytes ?? 0, Math.floor(roomBytes / windowCount));
    this.#setWindow(bytes < 2 * initialWindowBytes ? initialWindowBytes : bytes);
    if (!this.#isOpen) return;
    this.#holder ??= budget.open(this.#owner, 'upload');
    this.#holder.resize(Math.max(heldBytes, windowCount * bytes));
    this.#timer ??= setInterval(() => this.#check(), checkIntervalMs).unref();
  }

  #setWindow(bytes: number): void {
    if (bytes === this.#windowBytes || this.#session.destroyed) return;
    // This limits the data in flight for all calls together.
    if (bytes > this.#windowBytes) this.#session.setLocalWindowSize(bytes);
    this.#windowBytes = bytes;
    this.#session.settings({ initialWindowSize: bytes });
  }

  /** Closes an unused window, and keeps counting what its calls have buffered until that is read. */
  #check(): void {
    this.#idleChecks += 1;
    if (this.#isOpen) {
      if (this.#idleChecks > idleChecksMax || this.#budget.isTight)
        this.#setWindow(initialWindowBytes);
      return;
    }
    let bytes = 0;
    for (const { readableLength } of this.#requestStreams)
      bytes += Math.max(0, readableLength - 2 * initialWindowBytes);
    if (bytes === 0) this.#release();
    else this.#holder?.resize(bytes);
  }

  #release(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.#holder?.close();
    this.#holder = undefined;
  }
}
