import { AbortScope } from '../../common/platform/abort.ts';
import type { Endpoints } from './attempt.ts';
import type { CallOptions } from './call-options.ts';
import type { Session } from './session.ts';

/**
 * A stream for one `for await` loop. It reconnects by itself, however long the outage lasts. The
 * loop ends on `break`, `close()` or `client.close()`, and throws when the signal aborts.
 */
export type Subscription<Item> = AsyncIterableIterator<Item> & {
  /** Resolves once the starting point is fixed. The stream includes every later write. */
  readonly ready: Promise<void>;
  /** Ends the stream, also while the loop is waiting. */
  close(): void;
  [Symbol.dispose](): void;
};

export type StreamOptions = {
  /** Ends the stream. The loop throws the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** Time limit in milliseconds for starting the stream. Defaults to the client's. */
  readonly timeoutMs?: number | undefined;
};

/** The options for the requests of a stream. Their signal aborts when the stream ends. */
export type StreamCall = CallOptions & { readonly signal: AbortSignal };

/**
 * Calls `start` at once. The items that it returns are read only as fast as the caller asks. They
 * come in arrays, because each generator that an item passes costs several promises.
 */
export function subscribe<Item>(
  session: Pick<Session, 'closing'>,
  { signal: callerSignal, timeoutMs }: StreamOptions,
  start: (call: StreamCall) => Promise<AsyncIterable<readonly Item[]>>,
): Subscription<Item> {
  const scope = new AbortScope(callerSignal, session.closing);
  const { signal } = scope;
  const started = start({ signal, timeoutMs });
  const ready = started.then(() => undefined);
  // The loop reports the error too, so the caller need not await `ready`.
  ready.catch(() => scope.detach());

  async function* read(): AsyncGenerator<Item, undefined> {
    try {
      for await (const group of await started) {
        for (const item of group) {
          signal.throwIfAborted();
          yield item;
        }
      }
    } catch (error) {
      if (!signal.aborted) throw error;
      callerSignal?.throwIfAborted();
    } finally {
      scope.abort();
    }
  }

  const items = read();
  const subscription: Subscription<Item> = {
    ready,
    close: () => scope.abort(),
    [Symbol.dispose]: () => scope.abort(),
    next: () => items.next(),
    return() {
      // A generator finishes its pending `next` first, which could take forever.
      scope.abort();
      return items.return(undefined);
    },
    [Symbol.asyncIterator]: () => subscription,
  };
  return subscription;
}

/** Changes of complete revisions. With each batch, all changes up to `through` are delivered. */
export type Batch<Change> = { readonly changes: readonly Change[]; readonly through: number };
export type Batches<Change> = AsyncIterable<Batch<Change>>;

/** Yields each change after `start` once. A new connection continues after the last whole batch. */
export async function* followChanges<Transport extends Endpoints, Change, Item>(
  session: Session<Transport>,
  call: StreamCall,
  feed: {
    readonly start: number;
    readonly open: (transport: Transport, after: number) => Batches<Change>;
    /** `next` is the following change of the same batch. */
    readonly decode: (change: Change, next: Change | undefined) => Item;
  },
): AsyncGenerator<[Item], void> {
  let cursor = feed.start;
  for await (const batch of session.follow(call, transport => feed.open(transport, cursor))) {
    const { changes, through } = batch;
    for (const [index, change] of changes.entries())
      yield [feed.decode(change, changes[index + 1])];
    cursor = Math.max(cursor, through);
  }
}
