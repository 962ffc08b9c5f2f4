import type { Type } from 'protobufjs';
import type { ConditionReport } from '../../common/conditions/condition.ts';
import { getBufferBudget } from '../../common/memory/process-budget.ts';
import { reportUsage, type Usage } from '../../common/resource-usage.ts';
import { scheduler } from '../../common/scheduling/scheduler.ts';
import { rejectIfDiverged } from '../../host/core/rejection.ts';
import { cheapWriteMaxBytes } from '../../machines/runtime/quota/write-cost.ts';
import type { Connection } from '../../security/tls-acceptor.ts';
import { type Call, type ResponseStream, throwIfEnded } from '../core/call.ts';
import { EtcdCaller } from '../core/caller.ts';
import type { EtcdMember } from '../core/member.ts';
import { EtcdError, etcdError, internalError, toEtcdError } from '../wire/errors.ts';
import { type Encoded, encode } from '../wire/messages.ts';
import { WaitQueues } from './concurrency/wait-queues.ts';
import type { StreamServices } from './method-rule.ts';
import type { Method, StreamMethod, UnaryMethod } from './methods.ts';
import { WatchHub } from './watch-hub.ts';

/** A stream that requires a leader ends after this many election timeouts without one. */
const leaderlessTimeoutsMax = 3;
/** Maximum number of Watch, LeaseKeepAlive, Lock, Campaign and Observe calls on one member. */
const streamsMax = 20_000;
/** Further streams for keep-alives, so that watches cannot make leases expire. */
const spareStreamsMax = 10_000;

/** The checks and the error handling that all calls share, over gRPC and over JSON. */
export class EtcdApi {
  readonly member: EtcdMember;
  readonly #hub: WatchHub;
  readonly #services: StreamServices;
  /** The last caller on each connection, so that its token is hashed only once. */
  readonly #callers = new WeakMap<Connection, EtcdCaller>();
  readonly #streams = new Map<ResponseStream, Call>();
  readonly #leaderTimer: NodeJS.Timeout;
  readonly #unsubscribers: readonly (() => void)[];
  #leaderlessTimeouts = 0;
  #unaryCallCount = 0;

  constructor(member: EtcdMember) {
    const { host, requests, repair } = member.context;
    this.member = member;
    this.#hub = new WatchHub(() => member.states, requests);
    this.#services = { member, hub: this.#hub, queues: new WaitQueues(member, this.#hub) };
    this.#unsubscribers = [
      requests.onEntry(() => this.#hub.onEntry()),
      requests.onAdvance(() => this.#hub.sync()),
      repair.onDiverged(() => this.#endStreams(this.#findDivergedError('noLeader'))),
    ];
    const { electionTimeoutMs } = host.view().timings;
    this.#leaderTimer = setInterval(() => this.#checkLeader(), electionTimeoutMs).unref();
  }

  get isIdle(): boolean {
    return this.#unaryCallCount === 0;
  }

  get watcherCount(): number {
    return this.#hub.size;
  }

  /** Reports the limits on connections, streams and password checks. */
  listConditions(connections: Usage, connectionStreams: Usage): ConditionReport[] {
    const owner = this.member.context.nodeId;
    const remedy = 'Share one etcd client per process, or spread the clients over more members.';
    const streams = { count: this.#streams.size, max: streamsMax };
    return [
      ...reportUsage('connections', connections, { owner, items: 'etcd connections', remedy }),
      ...reportUsage('connections', streams, { owner, items: 'etcd streams', remedy }),
      ...reportUsage('connections', connectionStreams, {
        owner,
        items: 'streams on one etcd connection',
        remedy: 'End unused streams, or spread them over more connections.',
      }),
      ...this.member.passwords.queue.listConditions(owner),
    ];
  }

  getCaller(connection: Connection, token: string | undefined): EtcdCaller {
    const lastCaller = this.#callers.get(connection);
    if (lastCaller !== undefined && lastCaller.header === token) return lastCaller;
    const caller = new EtcdCaller(this.member.context.access, connection, token);
    this.#callers.set(connection, caller);
    return caller;
  }

  /** Close the call's `memory` when it ends. `evict` ends it at once if its client stalls. */
  createCall(
    connection: Connection,
    request: {
      readonly path: string;
      readonly token: string | undefined;
      readonly requiresLeader: boolean;
      readonly evict: () => void;
    },
  ): Call {
    const { path, token, requiresLeader, evict } = request;
    const caller = this.getCaller(connection, token);
    const describe = () => ({ caller: caller.describe(), request: path });
    const owner = { connection: connection.socket, describe, evict };
    return { caller, memory: getBufferBudget().open(owner, 'upload'), requiresLeader };
  }

  /** Resolves to the response or to the error. */
  async unary(method: UnaryMethod, bytes: Uint8Array, call: Call): Promise<Encoded | EtcdError> {
    this.#unaryCallCount += 1;
    try {
      const admission = this.#admit(method, call);
      if (admission !== undefined) await admission;
      if (bytes.length > cheapWriteMaxBytes) await waitForDecodeTurn(call, bytes.length);
      const request = decode(method.requestType, bytes);
      const response = await method.unary(this.member, request, call, bytes.length);
      // A write may have been committed, so its outcome is unknown.
      const diverged = this.#findDivergedError('timedOut');
      if (diverged !== undefined) return diverged;
      return Array.isArray(response) ? response : [encode(method.responseType, response)];
    } catch (error) {
      return this.toError(error);
    } finally {
      this.#unaryCallCount -= 1;
    }
  }

  /** Serves a streaming call and ends `responses`. Never rejects. */
  async stream(
    method: StreamMethod,
    messages: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
    responses: ResponseStream,
    call: Call,
  ): Promise<void> {
    async function* readRequests(): AsyncGenerator<never> {
      let isFirst = true;
      for await (const bytes of messages) {
        // A stream can carry thousands of requests at once.
        if (!isFirst && !method.isRemedy) await waitForDecodeTurn(call, bytes.length);
        isFirst = false;
        // Most requests have a response, so read no more from a client that does not read those.
        await responses.drained();
        if (responses.isClosed) return;
        yield decode(method.requestType, bytes);
      }
    }
    try {
      await this.#admit(method, call);
      this.#throwIfDiverged();
      if (this.#streams.size >= streamsMax + (method.isRemedy ? spareStreamsMax : 0)) {
        throw etcdError('tooManyRequests', `this member has ${streamsMax} open streams`);
      }
      this.#streams.set(responses, call);
      void responses.closed.then(() => this.#streams.delete(responses));
      await method.stream(this.#services, readRequests(), responses, call);
      responses.end();
    } catch (error) {
      if (!responses.isClosed) responses.end(this.toError(error));
    } finally {
      // The client can keep the stream open after its end.
      call.memory.close();
    }
  }

  /** Converts a failure to its response, and logs it if it is a bug. */
  toError(error: unknown): EtcdError {
    const expectedError = toEtcdError(error);
    if (expectedError === undefined) this.member.context.onRequestError(error);
    return expectedError ?? internalError();
  }

  /** Ends the streams, so that their clients connect to another member. */
  close(): void {
    clearInterval(this.#leaderTimer);
    for (const unsubscribe of this.#unsubscribers) unsubscribe();
    this.#endStreams();
  }

  #endStreams(error = etcdError('stopped')): void {
    for (const responses of this.#streams.keys()) responses.end(error);
  }

  /** Both errors have the status UNAVAILABLE, on which clients try another member. */
  #findDivergedError(name: 'noLeader' | 'timedOut'): EtcdError | undefined {
    const rejection = rejectIfDiverged(this.member.context);
    return rejection && etcdError(name, rejection.detail);
  }

  #throwIfDiverged(): void {
    const error = this.#findDivergedError('noLeader');
    if (error !== undefined) throw error;
  }

  #admit({ access }: Method, { caller, requiresLeader }: Call): Promise<void> | undefined {
    const { member } = this;
    this.#throwIfDiverged();
    if (requiresLeader && !member.hasLeader) throw etcdError('noLeader');
    const admission = caller.admit(access);
    return member.isReady ? admission : Promise.resolve(admission).then(() => member.whenReady());
  }

  #checkLeader(): void {
    this.#leaderlessTimeouts = this.member.hasLeader ? 0 : this.#leaderlessTimeouts + 1;
    if (this.#leaderlessTimeouts < leaderlessTimeoutsMax) return;
    for (const [responses, { requiresLeader }] of this.#streams) {
      if (requiresLeader) responses.end(etcdError('noLeader'));
    }
  }
}

async function waitForDecodeTurn({ memory }: Call, sizeBytes: number): Promise<void> {
  await scheduler.admit(sizeBytes);
  throwIfEnded(memory);
}

function decode(type: Type, bytes: Uint8Array): never {
  try {
    return type.decode(bytes) as never;
  } catch (error) {
    const { message } = error as Error;
    throw new EtcdError('internal', `grpc: error unmarshalling request: ${message}`);
  }
}
