import {
  type BullOperation,
  type BullQueryName,
  type BullResult,
  type EventPage,
  type EventPoll,
  type FetchWait,
  queriesPerRequestMax,
  type WaitedFetch,
} from '../../api/bullmq/requests.ts';
import { system } from '../../common/platform/system.ts';
import type { QueueChange } from '../../machines/bullmq/queue-operation.ts';
import type { QueryFields, QueryResult } from '../../machines/runtime/registry.ts';
import { isOutOfRoom, repeatWhile } from '../session/patience.ts';
import { isTransient } from '../session/retry.ts';
import { ConnectionClosedError } from './bullmq-package.ts';
import type { CallOptions, Channel } from './channel.ts';
import { toBullError } from './errors.ts';
import type { Input } from './jobs.ts';

type WithoutQueue<Fields> = Fields extends unknown ? Omit<Fields, 'queue'> : never;

/** BullMQ repeats these calls by itself, and a closed worker or listener does not need them. */
const isPeriodic = (operation: BullOperation): boolean =>
  operation.op === 'bullmq.recover' ||
  operation.op === 'bullmq.extend' ||
  (operation.op === 'bullmq.configure' && operation.change.type === 'client');

/** An object's reads beyond this many at a time, or of more items, count as a listing. */
const ordinaryReadsMax = queriesPerRequestMax;

type ReadSize = {
  readonly limit?: number;
  readonly ids?: unknown;
  readonly pages?: readonly ReadSize[];
};

const isLongRead = ({ limit = 0, ids, pages = [] }: ReadSize): boolean =>
  limit > ordinaryReadsMax || ids !== undefined || pages.some(isLongRead);

/**
 * Sends the calls of one backend. It chooses the channel of each call, decides whether the call
 * waits out an outage or full storage, and translates its errors for BullMQ.
 */
export class BackendCalls {
  /** The queue's name in our own API. */
  readonly queue: string;
  readonly channel: Channel;
  readonly #isWorker: boolean;
  readonly #report: (error: Error) => void;
  readonly #pendingCalls = new Set<Promise<unknown>>();
  readonly #closed = new AbortController();
  /** For a worker's calls, other than its fetches. They wait for the cluster until it is closed. */
  readonly #callOptions: CallOptions;
  #listingChannel: Channel | undefined;
  #readCount = 0;
  #waits = new AbortController();

  /** `report` receives the errors after which a call or BullMQ tries again. */
  constructor(channel: Channel, queue: string, isWorker: boolean, report: (error: Error) => void) {
    this.channel = channel;
    this.queue = queue;
    this.#isWorker = isWorker;
    this.#report = report;
    this.#callOptions = isWorker ? this.#waitUntil(this.#closed.signal) : {};
  }

  /** Aborts when BullMQ interrupts the waits for jobs and events, to pause or to close. */
  get waitSignal(): AbortSignal {
    return this.#waits.signal;
  }

  interruptWaits(): void {
    this.#waits.abort();
    this.#waits = new AbortController();
  }

  /** Abandons the calls that are still pending after `limitMs`. */
  async close(limitMs: number): Promise<void> {
    const limit = new Promise<void>(resolve => system.setTimeout(resolve, limitMs).unref());
    await Promise.race([Promise.allSettled(this.#pendingCalls), limit]);
    this.#closed.abort(new ConnectionClosedError());
  }

  /** Sends an operation on this backend's queue. */
  write<Op extends BullOperation['op']>(op: Op, input: Omit<Input<Op>, 'op' | 'queue'>) {
    return this.send<Op>({ op, queue: this.queue, ...input } as never);
  }

  send<Op extends BullOperation['op']>(
    operation: BullOperation & { readonly op: Op },
  ): Promise<Extract<BullResult, { readonly op: Op }>> {
    const { signal } = this.#closed;
    if (operation.op === 'bullmq.fetch')
      return this.#track(this.channel.write<Op>(operation, this.#waitUntil(this.#waits.signal)));
    if (isPeriodic(operation)) {
      const channel = operation.op === 'bullmq.extend' ? this.channel.renewals : this.channel;
      return this.#track(channel.write<Op>(operation, { abandoned: signal }));
    }
    const send = () => this.channel.write<Op>(operation, this.#callOptions);
    if (!this.#isWorker) return this.#track(send());
    const waitsForRoom = (error: unknown): boolean => {
      // The caller sends such a move again without its claim, which a full disk refuses first.
      if (!isOutOfRoom(error) || Reflect.get(operation, 'next') !== undefined) return false;
      this.#report(error);
      return true;
    };
    return this.#track(repeatWhile(send, waitsForRoom, signal));
  }

  /** Whether enough reads are in flight to treat the next one as part of a listing. */
  get isListing(): boolean {
    return this.#readCount >= ordinaryReadsMax;
  }

  async read<Name extends BullQueryName>(
    name: Name,
    input: WithoutQueue<QueryFields<Name>>,
    queue = this.queue,
  ): Promise<QueryResult<Name>> {
    let { channel } = this;
    if (this.isListing || isLongRead(input as ReadSize)) {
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

  async configure(change: QueueChange): Promise<number> {
    return (await this.write('bullmq.configure', { change })).count;
  }

  /** Returns undefined if `signal` interrupts the wait. */
  async poll(poll: Omit<EventPoll, 'queue'>, signal: AbortSignal): Promise<EventPage | undefined> {
    try {
      return await this.channel.poll({ ...poll, queue: this.queue }, signal);
    } catch (error) {
      if (signal.aborted) return undefined;
      throw this.#translateError(error);
    }
  }

  /** Returns undefined if no job was claimed because of an outage. */
  fetchWhenReady(
    input: Omit<Input<'bullmq.fetch'>, 'op' | 'queue'>,
    wait: FetchWait,
  ): Promise<WaitedFetch | undefined> {
    const call = JSON.stringify({ op: 'bullmq.fetch', queue: this.queue, ...input });
    const fetch = { ...wait, call, interrupted: this.waitSignal };
    return this.#track(this.channel.fetchWhenReady(fetch, this.#report));
  }

  /** Returns the options of calls that wait out an outage until `signal` aborts. */
  #waitUntil(signal: AbortSignal): CallOptions {
    const patience = { holds: () => !signal.aborted, report: this.#report };
    return { abandoned: this.#closed.signal, patience };
  }

  /** BullMQ hides connection errors of its background loops, so they are also emitted here. */
  #translateError(error: unknown): unknown {
    if (isTransient(error)) this.#report(error);
    return toBullError(error);
  }

  async #track<Outcome>(call: Promise<Outcome>): Promise<Outcome> {
    this.#pendingCalls.add(call);
    try {
      return await call;
    } catch (error) {
      throw this.#translateError(error);
    } finally {
      this.#pendingCalls.delete(call);
    }
  }
}
