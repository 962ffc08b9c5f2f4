import { once } from 'node:events';
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from 'node:http2';
import type { Access } from './neighbour-cluster.ts';

/* gRPC on plain HTTP/2, because grpc-js always reads ahead of its caller. */

const frameHeaderBytes = 5;

export function connectGrpc(port: number, access: Access): ClientHttp2Session {
  const url = `${access ? 'https' : 'http'}://localhost:${port}`;
  const options = { ...(access && { ca: access.ca }), maxSessionMemory: 4096 };
  // Each call reports the failure of its connection.
  return connect(url, options).on('error', () => undefined);
}

export class GrpcCall {
  readonly #stream: ClientHttp2Stream;
  #status: string | undefined;

  constructor(connection: ClientHttp2Session, path: string, access: Access, timeoutMs: number) {
    this.#stream = connection.request({
      ':method': 'POST',
      ':path': path,
      'content-type': 'application/grpc',
      te: 'trailers',
      'grpc-timeout': `${timeoutMs}m`,
      ...(access && { authorization: `Bearer ${access.token}` }),
    });
    const readStatus = (headers: Readonly<Record<string, unknown>>): void => {
      const { 'grpc-status': code, 'grpc-message': message } = headers;
      if (code !== undefined)
        this.#status = code === '0' ? 'ok' : decodeURIComponent(String(message));
    };
    this.#stream.on('response', readStatus).on('trailers', readStatus);
    this.#stream.on('error', ({ code }: NodeJS.ErrnoException) => {
      this.#status ??= code;
    });
  }

  /** `ok`, or why the call failed. */
  get status(): string {
    return this.#status ?? 'unanswered';
  }

  /** Resolves when the stream can take another message. Rejects once `signal` aborts. */
  async send(message: Uint8Array, signal: AbortSignal): Promise<void> {
    const header = Buffer.alloc(frameHeaderBytes);
    header.writeUInt32BE(message.length, 1);
    this.#stream.write(header);
    if (!this.#stream.write(message)) await once(this.#stream, 'drain', { signal });
  }

  end(): void {
    this.#stream.end();
  }

  /** Yields the responses. Nothing is read before this is called. */
  async *read(): AsyncGenerator<Buffer> {
    let chunks: Buffer[] = [];
    let sizeBytes = 0;
    let neededBytes = frameHeaderBytes;
    try {
      for await (const chunk of this.#stream) {
        chunks.push(chunk);
        sizeBytes += chunk.length;
        if (sizeBytes < neededBytes) continue;
        let rest = Buffer.concat(chunks);
        for (;;) {
          neededBytes =
            frameHeaderBytes + (rest.length < frameHeaderBytes ? 0 : rest.readUInt32BE(1));
          if (rest.length < neededBytes) break;
          yield rest.subarray(frameHeaderBytes, neededBytes);
          rest = rest.subarray(neededBytes);
        }
        [chunks, sizeBytes] = [[rest], rest.length];
      }
    } catch (error) {
      this.#status ??= (error as NodeJS.ErrnoException).code;
    }
  }
}
