import { scheduler } from '../../common/scheduling/scheduler.ts';
import { getKeysState } from '../../machines/etcd/state.ts';
import { needsRangeRead } from '../../machines/kv/permissions.ts';
import { oldestRevision } from '../../machines/kv/state.ts';
import type { AccessRule } from '../../server/access/access-control.ts';
import { type Call, type ResponseStream, writeMaxBytes } from '../core/call.ts';
import { dataRule, type EtcdCaller } from '../core/caller.ts';
import type { EtcdMember } from '../core/member.ts';
import { EtcdError, internalError } from '../wire/errors.ts';
import { toBounds } from '../wire/key-value.ts';
import {
  type Encoded,
  encode,
  encodedBytes,
  type Int64,
  readBytes,
  toNumber,
  type WatchCreateRequest,
  type WatchRequest,
} from '../wire/messages.ts';
import { messageType } from '../wire/schema.ts';
import type { EventPage, Sender, Subscription, WatchHub } from './watch-hub.ts';

const watchResponse = messageType('WatchResponse');
/** The ID of a response that belongs to no single watcher. */
const noWatchId = -1;
const filterTypes = { noPut: 0, noDelete: 1 };
const progressIntervalMs = 5000;
/** Maximum number of watchers on one member. */
const watchersMax = 100_000;

type Watcher = Subscription & {
  readonly id: Int64;
  readonly rule: AccessRule;
  readonly wantsProgress: boolean;
  readonly allowsFragments: boolean;
  /** The events up to this revision have been sent. It is not updated while none is pending. */
  cursor: number;
  /** The events after `cursor`, while reading them takes several turns. */
  page: EventPage | undefined;
  /** Whether the next page is known to take several turns. */
  hasLargePage: boolean;
  /** Whether no event was sent since the last periodic progress notification. */
  isIdle: boolean;
  stop(): void;
};

const toMapKey = ({ high, low }: Int64): string => `${high} ${low}`;

/** Serves a Watch call. As in etcd, events continue after the client has ended its requests. */
export async function watch(
  { member, hub }: { readonly member: EtcdMember; readonly hub: WatchHub },
  requests: AsyncIterable<WatchRequest>,
  responses: ResponseStream,
  { caller }: Call,
): Promise<void> {
  const stream = new WatchStream(member, hub, responses, caller);
  const timer = setInterval(() => stream.notifyIdleWatchers(), progressIntervalMs);
  void responses.closed.then(() => {
    clearInterval(timer);
    stream.close();
  });
  for await (const { create_request, cancel_request, progress_request } of requests) {
    if (create_request) await stream.create(create_request);
    else if (cancel_request) stream.cancel(cancel_request.watch_id, {});
    else if (progress_request) stream.requestProgress();
  }
  await responses.closed;
}

/** The watchers of one Watch call. */
class WatchStream implements Sender {
  readonly #member: EtcdMember;
  readonly #hub: WatchHub;
  readonly #responses: ResponseStream;
  readonly #caller: EtcdCaller;
  readonly #watchers = new Map<string, Watcher>();
  /** The watchers that may have unsent events, in the order in which they get their turn. */
  readonly #behind = new Set<Watcher>();
  #nextId = 0;
  #progressRequests = 0;
  #isWaitingForClient = false;

  constructor(member: EtcdMember, hub: WatchHub, responses: ResponseStream, caller: EtcdCaller) {
    this.#member = member;
    this.#hub = hub;
    this.#responses = responses;
    this.#caller = caller;
  }

  async create(request: WatchCreateRequest): Promise<void> {
    const key = request.key.length === 0 ? Buffer.alloc(1) : request.key;
    const bounds = toBounds({ key, range_end: request.range_end });
    const rule = dataRule(() => needsRangeRead(bounds));
    const refusal = (await this.#findDenial(rule)) ?? this.#findProblem(request, readBytes(key));
    if (this.#responses.isClosed) return;
    const revision = this.#hub.sync();
    if (refusal !== undefined) {
      this.#send(noWatchId, revision, { created: true, canceled: true, cancel_reason: refusal });
      return;
    }
    const startRevision = toNumber(request.start_revision);
    const watcher: Watcher = {
      id: toNumber(request.watch_id) === 0 ? this.#generateId() : request.watch_id,
      filter: {
        ...bounds,
        puts: !request.filters.includes(filterTypes.noPut),
        deletes: !request.filters.includes(filterTypes.noDelete),
        withPrevious: request.prev_kv,
      },
      rule,
      wantsProgress: request.progress_notify,
      allowsFragments: request.fragment,
      cursor: startRevision === 0 ? revision : startRevision - 1,
      page: undefined,
      hasLargePage: false,
      isIdle: true,
      wake: cursor => this.#wake(watcher, cursor),
      stop: () => {
        unsubscribe();
        stopMonitoring();
      },
    };
    const unsubscribe = this.#hub.subscribe(watcher);
    const stopMonitoring = this.#caller.monitor(rule, error => this.#deny(watcher, error));
    this.#watchers.set(toMapKey(watcher.id), watcher);
    this.#send(watcher.id, revision, { created: true });
    if (watcher.cursor < this.#oldestRevision) this.#cancelAsCompacted(watcher);
    else if (watcher.cursor < revision) this.#wake(watcher, watcher.cursor);
  }

  cancel(id: Int64, fields: object): void {
    const watcher = this.#watchers.get(toMapKey(id));
    if (watcher === undefined) return;
    this.#watchers.delete(toMapKey(id));
    this.#behind.delete(watcher);
    watcher.stop();
    this.#send(id, this.#member.revision, { canceled: true, ...fields });
  }

  requestProgress(): void {
    this.#progressRequests += 1;
    this.#hub.schedule(this);
  }

  notifyIdleWatchers(): void {
    const revision = this.#hub.sync();
    for (const watcher of this.#watchers.values()) {
      const isCaughtUp = !this.#behind.has(watcher) && watcher.cursor <= revision;
      if (watcher.wantsProgress && watcher.isIdle && isCaughtUp && !this.#responses.isFull) {
        this.#send(watcher.id, revision, {});
      }
      watcher.isIdle = true;
    }
  }

  flush(): void {
    const revision = this.#hub.sync();
    // A watcher that is still behind after its turn is added again, and so comes last.
    for (const watcher of this.#behind) {
      if (this.#responses.isFull) break;
      this.#behind.delete(watcher);
      if (this.#sendEvents(watcher, revision)) this.#behind.add(watcher);
      if (scheduler.isOver) break;
    }
    if (this.#behind.size === 0) this.#responses.releaseReserved();
    if (this.#behind.size > 0) this.#continueLater();
    else this.#sendProgress(revision);
  }

  fail(error: unknown): void {
    this.#member.context.onRequestError(error);
    this.#responses.end(internalError());
  }

  close(): void {
    for (const watcher of this.#watchers.values()) watcher.stop();
    this.#watchers.clear();
    this.#behind.clear();
  }

  async #findDenial(rule: AccessRule): Promise<string | undefined> {
    try {
      await this.#caller.admit(rule);
      return undefined;
    } catch (error) {
      // Any other error ends the stream, so that the client authenticates or connects again.
      if (error instanceof EtcdError && error.status === 'permissionDenied') return error.message;
      throw error;
    }
  }

  #findProblem({ range_end, watch_id }: WatchCreateRequest, key: string): string | undefined {
    const end = readBytes(range_end);
    if (end !== '' && end !== '\0' && end <= key) return 'mvcc: watcher range is empty';
    if (toNumber(watch_id) !== 0 && this.#watchers.has(toMapKey(watch_id))) {
      return 'mvcc: duplicate watch ID provided on the WatchStream';
    }
    if (this.#hub.size < watchersMax) return undefined;
    return `etcdserver: this member has reached its limit of ${watchersMax} watchers`;
  }

  #generateId(): Int64 {
    for (;;) {
      const id = { high: Math.floor(this.#nextId / 2 ** 32), low: this.#nextId | 0 };
      this.#nextId += 1;
      if (!this.#watchers.has(toMapKey(id))) return id;
    }
  }

  #wake(watcher: Watcher, cursor: number): void {
    if (this.#behind.has(watcher)) return;
    watcher.cursor = Math.max(watcher.cursor, cursor);
    this.#behind.add(watcher);
    this.#hub.schedule(this);
  }

  get #oldestRevision(): number {
    return oldestRevision(getKeysState(this.#member.states));
  }

  #cancelAsCompacted({ id }: Watcher): void {
    this.cancel(id, { compact_revision: this.#oldestRevision + 1 });
  }

  #deny(watcher: Watcher, error: EtcdError): void {
    if (error.status !== 'permissionDenied') this.#responses.end(error);
    else this.cancel(watcher.id, { cancel_reason: error.message });
  }

  /** Sends one page of events. Returns whether the watcher is still behind `revision`. */
  #sendEvents(watcher: Watcher, revision: number): boolean {
    if (watcher.cursor >= revision) return false;
    const denial = this.#caller.check(watcher.rule);
    if (denial !== undefined) this.#deny(watcher, denial);
    else if (watcher.page === undefined && this.#hub.findStates(watcher.cursor) === undefined)
      this.#cancelAsCompacted(watcher);
    else return this.#readPage(watcher) < revision;
    return false;
  }

  /** Reads one part of the next page, sends the page if it can, and returns the cursor. */
  #readPage(watcher: Watcher): number {
    const page = watcher.page ?? this.#hub.openPage(watcher.filter, watcher.cursor);
    // A page that has to wait is dropped, and read again from the history.
    watcher.page = undefined;
    if (watcher.hasLargePage && !this.#hub.startLargeRead(page)) return watcher.cursor;
    const through = page.readPart();
    watcher.hasLargePage = through === undefined;
    if (through === undefined) {
      if (this.#hub.startLargeRead(page)) watcher.page = page;
    } else if (this.#responses.hasRoomFor(encodedBytes(page.changes))) {
      watcher.cursor = through;
      if (page.changes.length > 0) this.#sendPage(watcher, page.changes);
    }
    return watcher.cursor;
  }

  /** The header has the page's last revision, because some clients resume after that of a header. */
  #sendPage(watcher: Watcher, events: Encoded): void {
    const { id, cursor, allowsFragments } = watcher;
    watcher.isIdle = false;
    let first = 0;
    let bytes = 0;
    for (const [index, { length }] of allowsFragments ? events.entries() : []) {
      if (index > first && bytes + length > writeMaxBytes) {
        this.#send(id, cursor, { fragment: true }, events.slice(first, index));
        [first, bytes] = [index, 0];
      }
      bytes += length;
    }
    this.#send(id, cursor, {}, events.slice(first));
  }

  /** Call it only when no watcher is behind. A client takes it to mean that it has every event. */
  #sendProgress(revision: number): void {
    const count = this.#progressRequests;
    this.#progressRequests = 0;
    if (count === 0) return;
    // A client would resume a watcher that starts in the future from this revision, too early.
    for (const { cursor } of this.#watchers.values()) if (cursor > revision) return;
    for (let sent = 0; sent < count; sent += 1) this.#send(noWatchId, revision, {});
  }

  #continueLater(): void {
    if (this.#isWaitingForClient) return;
    const drained = this.#responses.drained();
    if (drained === undefined) {
      this.#hub.schedule(this);
      return;
    }
    this.#isWaitingForClient = true;
    void drained.then(() => {
      this.#isWaitingForClient = false;
      this.#hub.schedule(this);
    });
  }

  #send(id: Int64 | number, revision: number, fields: object, events: Encoded = []): void {
    const response = { header: this.#member.header(revision), watch_id: id, ...fields };
    this.#responses.send([encode(watchResponse, response), ...events]);
  }
}
