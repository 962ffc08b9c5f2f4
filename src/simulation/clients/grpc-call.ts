import { Duplex } from 'node:stream';
import { Metadata, type MethodDefinition, type StatusObject, status } from '@grpc/grpc-js';

/*
 * A call that has arrived at a simulated server. The handler's end behaves like a stream of grpc-js,
 * as far as our handlers use it. The client's end takes and gives encoded messages.
 */

type Method = MethodDefinition<unknown, unknown>;
type Status = Omit<StatusObject, 'metadata'> & { readonly metadata?: Metadata };

/** Starts a call. `request` is the only request of a server-streaming method. */
export function startCall(
  method: Method,
  handle: (call: ServerEnd) => void,
  metadata: Metadata,
  request?: Buffer,
): ClientEnd {
  const client = new ClientEnd(method, metadata);
  const { server } = client;
  if (request !== undefined) server.request = method.requestDeserialize(request);
  process.nextTick(() => server.cancelled || handle(server));
  return client;
}

abstract class CallEnd extends Duplex {
  #resumeSender: (() => void) | undefined;

  constructor() {
    super({ objectMode: true });
  }

  /**
   * Delivers a message from the other end, and calls `done` once there is room for the next.
   * Delivery is deferred, because neither the host nor the client is reentrant.
   */
  receive(message: unknown, done: () => void): void {
    process.nextTick(() => {
      if (this.isClosed || this.push(message)) done();
      else this.#resumeSender = done;
    });
  }

  override _read(): void {
    const resumeSender = this.#resumeSender;
    this.#resumeSender = undefined;
    resumeSender?.();
  }

  protected abstract get isClosed(): boolean;
}

export class ClientEnd extends CallEnd {
  readonly server: ServerEnd;
  readonly #method: Method;
  #hasStatus = false;

  constructor(method: Method, metadata: Metadata) {
    super();
    this.#method = method;
    this.server = new ServerEnd(method, metadata, this);
  }

  protected get isClosed(): boolean {
    return this.#hasStatus;
  }

  cancel(): void {
    this.finish({ code: status.CANCELLED, details: 'Cancelled on client' });
  }

  /** Ends the call at both ends. Only the first status counts. */
  finish({ code, details, metadata = new Metadata() }: Status): void {
    if (this.#hasStatus) return;
    this.#hasStatus = true;
    this.server.cancelled = true;
    process.nextTick(() => {
      const result = { code, details, metadata };
      this.server.emit('cancelled');
      this.server.destroy();
      this.push(null);
      if (code !== status.OK) this.emit('error', Object.assign(new Error(details), result));
      this.emit('status', result);
    });
  }

  override _write(request: Buffer, _encoding: string, done: () => void): void {
    this.server.receive(this.#method.requestDeserialize(request), done);
  }

  override _final(done: () => void): void {
    this.server.receive(null, () => undefined);
    done();
  }
}

export class ServerEnd extends CallEnd {
  readonly metadata: Metadata;
  request: unknown;
  /** True once the call has ended for any reason, as in grpc-js. */
  cancelled = false;
  readonly #method: Method;
  readonly #client: ClientEnd;
  #status: Status = { code: status.OK, details: 'OK' };

  constructor(method: Method, metadata: Metadata, client: ClientEnd) {
    super();
    this.#method = method;
    this.metadata = metadata;
    this.#client = client;
    // A handler fails a call by emitting its status as an error.
    this.on('error', (error: Partial<Status & Error>) => {
      const { code = status.UNKNOWN, details = error.message ?? '', metadata } = error;
      this.#status = { code, details, ...(metadata && { metadata }) };
      this.end();
    });
  }

  protected get isClosed(): boolean {
    return this.cancelled;
  }

  getPeer(): string {
    return '127.0.0.1:0';
  }

  /** Our clients read no response metadata. */
  sendMetadata(): void {}

  override _write(reply: unknown, _encoding: string, done: () => void): void {
    this.#client.receive(this.#method.responseSerialize(reply), done);
  }

  override _final(done: () => void): void {
    this.#client.finish(this.#status);
    done();
  }
}
