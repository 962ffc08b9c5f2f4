import { connect, createServer, type Server, type Socket } from 'node:net';

/** The one-way delay and bandwidth of a link between two zones. */
export type Line = { readonly delayMs: number; readonly bytesPerMs: number };

type Piece = { readonly bytes: Buffer; readonly to: Socket; readonly dueMs: number };

/**
 * Simulates one direction of a link between two zones, shared by all its connections. Bytes are
 * sent in order at the link's bandwidth, arrive after its delay, and are counted.
 */
export class Way {
  byteCount = 0;
  readonly #line: Line;
  readonly #pieces: Piece[] = [];
  #isFreeAtMs = 0;

  constructor(line: Line) {
    this.#line = line;
  }

  carry(bytes: Buffer, to: Socket): void {
    this.byteCount += bytes.length;
    const { delayMs, bytesPerMs } = this.#line;
    this.#isFreeAtMs = Math.max(performance.now(), this.#isFreeAtMs) + bytes.length / bytesPerMs;
    this.#pieces.push({ bytes, to, dueMs: this.#isFreeAtMs + delayMs });
    if (this.#pieces.length === 1) this.#awaitNext();
  }

  #awaitNext(): void {
    const [next] = this.#pieces;
    if (next !== undefined) setTimeout(() => this.#deliver(), next.dueMs - performance.now());
  }

  #deliver(): void {
    const nowMs = performance.now();
    for (
      let [next] = this.#pieces;
      next !== undefined && next.dueMs <= nowMs;
      [next] = this.#pieces
    ) {
      if (!next.to.destroyed) next.to.write(next.bytes);
      this.#pieces.shift();
    }
    this.#awaitNext();
  }
}

/** Starts a TCP proxy that forwards to a server in another zone over the simulated links. */
export function openDoor(
  port: number,
  server: { readonly host: string; readonly port: number },
  { there, back }: { readonly there: Way; readonly back: Way },
): Server {
  return createServer({ noDelay: true }, caller => {
    const called = connect({ ...server, noDelay: true });
    for (const [from, to, way] of [
      [caller, called, there],
      [called, caller, back],
    ] as const) {
      from.on('data', bytes => way.carry(bytes, to));
      from.on('error', () => undefined);
      from.on('close', () => to.destroy());
    }
  }).listen(port);
}
