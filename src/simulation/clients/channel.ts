import {
  type ChannelInterface,
  connectivityState,
  type InterceptingListener,
  Metadata,
  type StatusObject,
  status,
} from '@grpc/grpc-js';
import { system, type Timer } from '../../common/platform/system.ts';
import type { SimulatedProcess } from '../cluster/process.ts';
import { type Route, SimulatedConnection } from './connection.ts';
import type { ClientEnd } from './grpc-call.ts';
import { findMethod, startRpc } from './rpc-server.ts';

type GrpcCall = ReturnType<ChannelInterface['createCall']>;

/** The part of a gRPC channel that the shipped client and the stubs of grpc-js use. */
export class SimulatedChannel {
  readonly #route: Route;
  /** The calls of the current connection that have not ended at both ends. */
  readonly #calls = new Set<SimulatedCall>();
  #connection: SimulatedConnection | undefined;

  constructor(route: Route) {
    this.#route = route;
  }

  createCall(path: string, deadline: Date | number): Partial<GrpcCall> {
    this.#connection ??= new SimulatedConnection(this.#route, () => this.close());
    const call: SimulatedCall = new SimulatedCall(this.#route, this.#connection, {
      path,
      deadline: Number(deadline),
      onEnd: () => this.#calls.delete(call),
    });
    this.#calls.add(call);
    return call;
  }

  getConnectivityState(): connectivityState {
    if (this.#connection === undefined) return connectivityState.IDLE;
    return this.#connection.isEstablished ? connectivityState.READY : connectivityState.CONNECTING;
  }

  /** Ends the connection with its calls. The next call opens another. */
  close(): void {
    const connection = this.#connection;
    if (connection === undefined) return;
    this.#connection = undefined;
    connection.isClosed = true;
    // The client concludes from these words of grpc-js that a request was never sent.
    const details = connection.isEstablished ? 'Connection dropped' : 'No connection established';
    for (const call of [...this.#calls]) call.drop(details);
  }
}

type CallTarget = { readonly path: string; readonly deadline: number; onEnd(): void };

/** Carries the messages of one call between its stub and its handler. */
class SimulatedCall implements Partial<GrpcCall> {
  readonly #route: Route;
  readonly #connection: SimulatedConnection;
  readonly #target: CallTarget;
  #metadata = new Metadata();
  /** Undefined once the client has its status. */
  #listener: InterceptingListener | undefined;
  #serverEnd: ClientEnd | undefined;
  #deadlineTimer: Timer | undefined;

  constructor(route: Route, connection: SimulatedConnection, target: CallTarget) {
    this.#route = route;
    this.#connection = connection;
    this.#target = target;
  }

  start(metadata: Metadata, listener: InterceptingListener): void {
    this.#metadata = metadata;
    this.#listener = listener;
    const timeoutMs = this.#target.deadline - system.wallNow();
    const expire = (): void => this.cancelWithStatus(status.DEADLINE_EXCEEDED, 'Deadline exceeded');
    if (Number.isFinite(timeoutMs)) this.#deadlineTimer = system.setTimeout(expire, timeoutMs);
    if (this.#isRequestStream) this.#connection.sendToServer(process => this.#serve(process));
  }

  sendMessageWithContext(
    { callback }: Parameters<GrpcCall['sendMessageWithContext']>[0],
    message: Buffer,
  ): void {
    if (this.#listener === undefined) return;
    const isLarge =
      this.#target.path.endsWith('/PutEntries') || this.#metadata.get('padding-bin').length > 0;
    this.#connection.sendToServer(
      process =>
        this.#isRequestStream ? this.#serverEnd?.write(message) : this.#serve(process, message),
      isLarge,
    );
    if (callback) system.nextTick(callback);
  }

  halfClose(): void {
    if (this.#isRequestStream) this.#connection.sendToServer(() => this.#serverEnd?.end());
  }

  /** The simulated buffers have no limit. */
  startRead(): void {}

  getPeer(): string {
    return 'simulated';
  }

  cancelWithStatus(code: status, details: string): void {
    if (this.#listener === undefined) return;
    this.#finish({ code, details, metadata: new Metadata() });
    this.#connection.sendToServer(() => this.#stopServing());
  }

  /** Ends the call at both ends, because its connection has ended. */
  drop(details: string): void {
    this.#finish({ code: status.UNAVAILABLE, details, metadata: new Metadata() });
    this.#stopServing();
  }

  get #isRequestStream(): boolean {
    return findMethod(this.#target.path).requestStream;
  }

  #serve(process: SimulatedProcess, message?: Buffer): void {
    const request = { ...this.#target, metadata: this.#metadata };
    const connection = this.#connection;
    this.#serverEnd = startRpc(process, this.#route.env, request, message)
      .on('data', (reply: Buffer) =>
        connection.sendToClient(() => this.#listener?.onReceiveMessage(reply)),
      )
      .on('error', () => undefined)
      .on('status', (result: StatusObject) =>
        connection.sendToClient(() => {
          this.#finish(result);
          this.#target.onEnd();
        }),
      );
  }

  #stopServing(): void {
    this.#serverEnd?.cancel();
    this.#target.onEnd();
  }

  #finish(result: StatusObject): void {
    const listener = this.#listener;
    this.#listener = undefined;
    system.clearTimeout(this.#deadlineTimer);
    if (listener) system.nextTick(() => listener.onReceiveStatus(result));
  }
}
