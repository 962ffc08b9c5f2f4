import { type Scheduler, scheduler } from '../scheduling/scheduler.ts';
import { mebibyte } from '../types.ts';
import { type BufferHolder, sharedMinBytes } from './buffer-holder.ts';

/** The part of a Writable or a ServerResponse that an outbox uses. */
export type Output = {
  readonly destroyed: boolean;
  write(bytes: Uint8Array, onFlushed: () => void): unknown;
  once(event: 'close', listener: () => void): unknown;
};

/** Data is written in pieces of this size, because only a completed write shows progress. */
const pieceBytes = 128 * 1024;
/** How far a stream may run ahead of its client while the buffer budget is tight. */
const tightBacklogMaxBytes = 16 * 1024;

/** Whether a stream whose unsent data `holder` counts should produce nothing more for now. */
export const isBacklogFull = ({ bytes, budget }: BufferHolder, maxBytes: number): boolean =>
  bytes > (budget.isTight ? tightBacklogMaxBytes : maxBytes);

/** Writes to a client as fast as it reads, and counts the unsent data in the buffer budget. */
export class Outbox {
  readonly #output: Output;
  readonly #holder: BufferHolder;
  readonly #scheduler: Scheduler;
  #queue: Uint8Array[] = [];
  /** The part of the first queued chunk that has been written. */
  #offset = 0;
  #bytesInFlight = 0;
  readonly #drainListeners: (() => void)[] = [];
  #finish: (() => void) | undefined;

  /** Closes the holder when the output closes. */
  constructor(output: Output, holder: BufferHolder, writeScheduler = scheduler) {
    this.#scheduler = writeScheduler;
    this.#output = output;
    this.#holder = holder;
    holder.setState('awaitsClient');
    const close = (): void => {
      holder.close();
      this.#queue = [];
    };
    if (output.destroyed) close();
    else output.once('close', close);
  }

  get isFull(): boolean {
    return isBacklogFull(this.#holder, mebibyte);
  }

  write(chunk: Uint8Array): void {
    if (this.#holder.isClosed || chunk.length === 0) return;
    this.#holder.addBuffer(chunk);
    this.#queue.push(chunk);
    this.#flush();
  }

  /** Joins small chunks. Large ones are not copied, because other clients may share them. */
  writeAll(chunks: readonly Uint8Array[]): void {
    let first = 0;
    for (const [index, chunk] of chunks.entries()) {
      if (chunk.length < sharedMinBytes) continue;
      this.write(Buffer.concat(chunks.slice(first, index)));
      this.write(chunk);
      first = index + 1;
    }
    this.write(Buffer.concat(first === 0 ? chunks : chunks.slice(first)));
  }

  /** Calls `finish`, which must end the output, once all data has been passed to the output. */
  end(finish: () => void): void {
    this.#finish = finish;
    this.#flush();
  }

  /** Calls `listener` after the next write that leaves the outbox not full. */
  onceDrained(listener: () => void): void {
    this.#drainListeners.push(listener);
  }

  readonly #flush = (): void => {
    if (this.#holder.isClosed || this.#output.destroyed) return;
    for (let [chunk] = this.#queue; chunk !== undefined; [chunk] = this.#queue) {
      if (this.#bytesInFlight >= pieceBytes) return;
      this.#writePiece(chunk);
    }
    const finish = this.#finish;
    this.#finish = undefined;
    finish?.();
  };

  #writePiece(chunk: Uint8Array): void {
    const start = this.#offset;
    const piece = chunk.length <= pieceBytes ? chunk : chunk.subarray(start, start + pieceBytes);
    const isLast = start + piece.length === chunk.length;
    this.#offset = isLast ? 0 : start + piece.length;
    if (isLast) this.#queue.shift();
    this.#bytesInFlight += piece.length;
    this.#output.write(piece, () => {
      this.#bytesInFlight -= piece.length;
      this.#holder.setState('awaitsClient');
      if (isLast) this.#holder.releaseBuffer(chunk);
      // A socket accepts megabytes at once, and then calls back before the event loop continues.
      if (this.#queue.length > 0) this.#scheduler.wake(this.#flush, 'socket writes');
      if (this.#drainListeners.length > 0 && !this.isFull && !this.#holder.isClosed)
        for (const listener of this.#drainListeners.splice(0)) listener();
    });
  }
}
