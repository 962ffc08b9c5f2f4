import { randomUUID } from 'node:crypto';
import { EventEmitter } from 'node:events';
import { hostname } from 'node:os';
import {
  ConnectionClosedError,
  type KeysMap,
  type QueueBaseOptions,
  QueueKeys,
  type WorkerOptions,
} from 'bullmq';
import {
  type BullOperation,
  type BullQueryName,
  type BullResult,
  queriesPerRequestMax,
} from '../../api/bullmq/requests.ts';
import { realTimers } from '../../common/platform/real-timers.ts';
import { defaultPrefix, toQueueName } from '../../machines/bullmq/names.ts';
import type { QueueChange } from '../../machines/bullmq/queue-operation.ts';
import type { QueryFields, QueryResult } from '../../machines/runtime/registry.ts';
import { isOutOfRoom, repeatWhile } from '../session/patience.ts';
import { isTransient } from '../session/retry.ts';
import type { CallOptions, Channel } from './channel.ts';
import { toBullError } from './errors.ts';

/** A worker's backend also receives the worker's options. */
export type BackendOptions = QueueBaseOptions & Partial<WorkerOptions>;

type WithoutQueue<Input> = Input extends unknown ? Omit<Input, 'queue'> : never;

/** A crashed client stays in `getWorkers()` for this long. */
const clientTtlMs = 60_000;

export type Role = 'worker' | 'listener' | 'other';

/** BullMQ repeats these calls by itself, and a closed worker or listener does not need them. */
const isPeriodic = (operation: BullOperation): boolean =>
  operation.op === 'bullmq.recover' ||
  operation.op === 'bullmq.extend' ||
  (operation.op === 'bullmq.configure' && operation.change.type === 'client');

/** An object's reads beyond this many at a time, or of more items, count as a listing. */
const ordinaryReadsMax = queriesPerRequestMax;

/** The identity and the lifecycle of a backend. The classes above it add BullMQ's operations. */
export class BaseBackend extends EventEmitter {
  readonly qualifiedName: string;
  readonly keys: KeysMap;
  closing: Promise<void> | undefined;
  protected readonly channel: Channel;
  protected readonly options: BackendOptions;
  protected readonly role: Role;
  protected readonly prefix: string;
  /** The queue's name in our own API. */
  protected readonly queue: string;
  protected readonly clientId: string =
    `${hostname().slice(0, 64)}:${process.pid}:${randomUUID().slice(0, 8)}`;
  /** Aborts when BullMQ interrupts the waits for jobs and events, to pause or to close. */
  protected waits = new AbortController();
  readonly #name: string;
  readonly #pendingCalls = new Set<Promise<unknown>>();
  readonly #closed = new AbortController();
  /** For a worker's calls, other than its fetches. They wait for the cluster until it is closed. */
  readonly #callOptions: CallOptions;
  #listingChannel: Channel | undefined;
  #readCount = 0;
  #ready: Promise<void> | undefined;
  #listing: { readonly name: string; readonly timer: NodeJS.Timeout } | undefined;

  constructor(channel: Channel, name: string, options: BackendOptions, role: Role) {
    super();
    this.role = role;
    this.#callOptions = role === 'worker' ? this.#waitUntil(this.#closed.signal) : {};
    this.channel = channel;
    this.options = options;
    this.prefix = options.prefix ?? defaultPrefix;
    this.#name = name;
    this.queue = toQueueName(this.prefix, name);
    this.qualifiedName = `${this.prefix}:${name}`;
    this.keys = new QueueKeys(this.prefix).getKeys(name);
  }

  toKey(type: string): string {
    return `${this.qualifiedName}:${type}`;
  }

  /** A queue name has no colon, but a prefix may, and so does the ID of a scheduler's job. */
  parseNodeKey(key: string): { prefix: string; queueName: string; id: string } {
    const [, prefix = '', queueName = '', id = key] =
      /^(.*?):([^:]*):(repeat:.*:\d+)$/s.exec(key) ?? /^(.*):([^:]*):([^:]*)$/s.exec(key) ?? [];
    return { prefix, queueName, id };
  }

  clientName(suffix = ''): string {
    return `${this.prefix}:${Buffer.from(this.#name).toString('base64')}${suffix}`;
  }

  /** Resolves once the cluster has answered. BullMQ calls this before many operations. */
  waitUntilReady(): Promise<void> {
    this.#ready ??= this.connect().then(
      () => void this.emit('ready'),
      error => {
        this.#ready = undefined;
        throw error;
      },
    );
    return this.#ready;
  }

  /** A flow producer has no queue, and a producer may lack the right to read its own. */
  protected async connect(): Promise<void> {}

  /** Lists this client in `getWorkers()` or `getQueueEvents()` until it closes. */
  protected async listClient(name: string): Promise<void> {
    if (this.closing !== undefined) return;
    const report = (): Promise<unknown> =>
      this.configure({ type: 'client', id: this.clientId, name, ttlMs: clientTtlMs });
    realTimers.clearInterval(this.#listing?.timer);
    // The next report makes up for one that fails.
    const timer = realTimers
      .setInterval(() => report().catch(() => undefined), clientTtlMs / 3)
      .unref();
    this.#listing = { name, timer };
    await report().catch((error: unknown) => {
      // Full storage must not keep a worker from starting.
      if (!isOutOfRoom(error)) throw error;
    });
  }

  close(force = false): Promise<void> {
    this.closing ??= this.#close(force);
    return this.closing;
  }

  async #close(force: boolean): Promise<void> {
    await this.disconnect();
    // Without a cluster, closing must not take a call's whole time limit.
    const limit = new Promise(resolve =>
      realTimers.setTimeout(resolve, force ? 1000 : 5000).unref(),
    );
    await Promise.race([Promise.allSettled(this.#pendingCalls), limit]);
    this.#closed.abort(new ConnectionClosedError());
    this.emit('close');
  }

  /** Ends this backend's waits. The connections belong to the factory, as a shared one does in Redis. */
  async disconnect(): Promise<void> {
    if (this.#listing === undefined) return;
    const { name, timer } = this.#listing;
    this.#listing = undefined;
    realTimers.clearInterval(timer);
    // After a failure, the entry expires.
    this.configure({ type: 'client', id: this.clientId, name, ttlMs: undefined }).catch(
      () => undefined,
    );
  }

  /** Returns the options of calls that wait out an outage until `signal` aborts. */
  #waitUntil(signal: AbortSignal): CallOptions {
    const patience = {
      holds: () => !signal.aborted,
      report: (error: Error) => this.#report(error),
    };
    return { abandoned: this.#closed.signal, patience };
  }

  protected write<Op extends BullOperation['op']>(
    operation: BullOperation & { readonly op: Op },
  ): Promise<Extract<BullResult, { readonly op: Op }>> {
    const { signal } = this.#closed;
    if (operation.op === 'bullmq.fetch')
      return this.#track(this.channel.write<Op>(operation, this.#waitUntil(this.waits.signal)));
    if (isPeriodic(operation)) {
      const channel = operation.op === 'bullmq.extend' ? this.channel.renewals : this.channel;
      return this.#track(channel.write<Op>(operation, { abandoned: signal }));
    }
    const send = () => this.channel.write<Op>(operation, this.#callOptions);
    if (this.role !== 'worker') return this.#track(send());
    const waitsForRoom = (error: unknown): boolean => {
      // The caller sends such a move again without its claim, which a full disk refuses first.
      if (!isOutOfRoom(error) || Reflect.get(operation, 'next') !== undefined) return false;
      this.#report(error);
      return true;
    };
    return this.#track(repeatWhile(send, waitsForRoom, signal));
  }

  /** Whether enough reads are in flight to treat the next one as part of a listing. */
  protected get isListing(): boolean {
    return this.#readCount >= ordinaryReadsMax;
  }

  protected async read<Name extends BullQueryName>(
    name: Name,
    input: WithoutQueue<QueryFields<Name>>,
    queue = this.queue,
  ): Promise<QueryResult<Name>> {
    const { limit = 0, ids } = input as { readonly limit?: number; readonly ids?: unknown };
    let { channel } = this;
    if (this.isListing || limit > ordinaryReadsMax || ids !== undefined) {
      this.#listingChannel ??= channel.createListingChannel();
      channel = this.#listingChannel;
    }
    const fields = { queue, ...input } as unknown as QueryFields<Name>;
    this.#readCount += 1;
    try {
      return await this.#track(channel.read(name, fields, this.#callOptions));
    } finally {
      this.#readCount -= 1;
    }
  }

  protected async configure(change: QueueChange): Promise<number> {
    return (await this.write({ op: 'bullmq.configure', queue: this.queue, change })).count;
  }

  /** BullMQ hides connection errors of its background loops, so they are also emitted here. */
  protected translateError(error: unknown): unknown {
    if (isTransient(error)) this.#report(error);
    return toBullError(error);
  }

  #report(error: Error): void {
    const isRunning = this.#listing !== undefined && this.closing === undefined;
    if (isRunning && this.listenerCount('error') > 0) this.emit('error', error);
  }

  async #track<Outcome>(call: Promise<Outcome>): Promise<Outcome> {
    this.#pendingCalls.add(call);
    try {
      return await call;
    } catch (error) {
      throw this.translateError(error);
    } finally {
      this.#pendingCalls.delete(call);
    }
  }
}
