import { connect, createServer, type Server, type Socket } from 'node:net';

/** The one-way delay and bandwidth of a link between two zones. */
export type LinkSpec = { readonly delayMs: number; readonly bytesPerMs: number };

type Chunk = { readonly bytes: Buffer; readonly to: Socket; readonly dueMs: number };

/**
 * Simulates one direction of a link between two zones, shared by all its connections. Bytes are
 * sent in order at the link's bandwidth, arrive after its delay, and are counted.
 */
export class ZoneLink {
  byteCount = 0;
  readonly #spec: LinkSpec;
  readonly #chunks: Chunk[] = [];
  #idleAtMs = 0;

  constructor(spec: LinkSpec) {
    this.#spec = spec;
  }

  transmit(bytes: Buffer, to: Socket): void {
    this.byteCount += bytes.length;
    const { delayMs, bytesPerMs } = this.#spec;
    this.#idleAtMs = Math.max(performance.now(), this.#idleAtMs) + bytes.length / bytesPerMs;
    this.#chunks.push({ bytes, to, dueMs: this.#idleAtMs + delayMs });
    if (this.#chunks.length === 1) this.#scheduleDelivery();
  }

  #scheduleDelivery(): void {
    const [next] = this.#chunks;
    if (next !== undefined) setTimeout(() => this.#deliver(), next.dueMs - performance.now());
  }

  #deliver(): void {
    const nowMs = performance.now();
    for (
      let [next] = this.#chunks;
      next !== undefined && next.dueMs <= nowMs;
      [next] = this.#chunks
    ) {
      if (!next.to.destroyed) next.to.write(next.bytes);
      this.#chunks.shift();
    }
    this.#scheduleDelivery();
  }
}

/** Starts a TCP proxy that forwards to a server in another zone over the simulated links. */
export function startZoneProxy(
  port: number,
  server: { readonly host: string; readonly port: number },
  { outbound, inbound }: { readonly outbound: ZoneLink; readonly inbound: ZoneLink },
): Server {
  return createServer({ noDelay: true }, downstream => {
    const upstream = connect({ ...server, noDelay: true });
    for (const [from, to, link] of [
      [downstream, upstream, outbound],
      [upstream, downstream, inbound],
    ] as const) {
      from.on('data', bytes => link.transmit(bytes, to));
      from.on('error', () => undefined);
      from.on('close', () => to.destroy());
    }
  }).listen(port);
}
