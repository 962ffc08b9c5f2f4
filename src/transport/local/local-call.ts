import { Duplex } from 'node:stream';
import { Metadata, type MethodDefinition, type StatusObject, status } from '@grpc/grpc-js';

/*
 * A streaming call to a server in the same process. Its two ends behave like the streams of
 * grpc-js, as far as our clients and handlers use them. Messages are still encoded, so that
 * handlers see the same defaults as over the network and the two ends share no memory.
 */

type Method = MethodDefinition<unknown, unknown>;
type Status = Omit<StatusObject, 'metadata'> & { readonly metadata?: Metadata };

/** Starts a call. `request` is the only request of a server-streaming method. */
export function startLocalCall(
  method: Method,
  handle: (call: LocalServerCall) => void,
  metadata: Metadata,
  request?: unknown,
): LocalClientCall {
  const client = new LocalClientCall(method, metadata);
  const { server } = client;
  if (request !== undefined) server.request = copyRequest(method, request);
  process.nextTick(() => server.cancelled || handle(server));
  return client;
}

const copyRequest = (method: Method, request: unknown): unknown =>
  method.requestDeserialize(method.requestSerialize(request));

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

export class LocalClientCall extends CallEnd {
  readonly server: LocalServerCall;
  readonly #method: Method;
  #hasStatus = false;

  constructor(method: Method, metadata: Metadata) {
    super();
    this.#method = method;
    this.server = new LocalServerCall(method, metadata, this);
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

  override _write(request: unknown, _encoding: string, done: () => void): void {
    this.server.receive(copyRequest(this.#method, request), done);
  }

  override _final(done: () => void): void {
    this.server.receive(null, () => undefined);
    done();
  }
}

export class LocalServerCall extends CallEnd {
  readonly metadata: Metadata;
  request: unknown;
  /** True once the call has ended for any reason, as in grpc-js. */
  cancelled = false;
  readonly #method: Method;
  readonly #client: LocalClientCall;
  #status: Status = { code: status.OK, details: 'OK' };

  constructor(method: Method, metadata: Metadata, client: LocalClientCall) {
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

  /** Status output shows callers as `host:port`. Port 0 stands for a call without a socket. */
  getPeer(): string {
    return '127.0.0.1:0';
  }

  /** Our clients read no response metadata. */
  sendMetadata(): void {}

  override _write(reply: unknown, _encoding: string, done: () => void): void {
    const { responseSerialize, responseDeserialize } = this.#method;
    this.#client.receive(responseDeserialize(responseSerialize(reply)), done);
  }

  override _final(done: () => void): void {
    this.#client.finish(this.#status);
    done();
  }
}
