import { ClusterError } from '../../common/errors/cluster-error.ts';
import { mebibyte } from '../../common/types.ts';
import type { WatchName } from '../../machines/runtime/registry.ts';
import { WatchGroup, type WatchGroupLimits } from './watch-group.ts';
import { type WatchRouting, watchRouting } from './watch-routing.ts';
import type { OpenWatchStream, WatchControl, WatchSpec } from './watch-stream.ts';

export type MultiplexerLimits = WatchGroupLimits & {
  readonly watchesMax: number;
  /** Watches that get a stream of their own, which the server filters. */
  readonly dedicatedMax: number;
};

/** With at most four groups, a client stays below the `streamsMax` of one connection. */
const defaultLimits: MultiplexerLimits = {
  watchesMax: 100_000,
  dedicatedMax: 64,
  catchUpsMax: 128,
  catchUpStallMs: 30_000,
  bufferMaxBytes: 8 * mebibyte,
};

/**
 * Maps the watches of one client to a bounded number of gRPC streams. Each stream costs the server
 * time on every write, and HTTP/2 silently queues streams beyond the connection's limit. So only
 * the first watches get their own stream; the rest share one and are filtered in the client.
 */
export class WatchMultiplexer {
  readonly #openStream: OpenWatchStream;
  readonly #limits: MultiplexerLimits;
  readonly #watches = new Set<WatchControl>();
  readonly #dedicated = new Set<WatchControl>();
  readonly #groups = new Map<string, WatchGroup>();

  constructor(openStream: OpenWatchStream, limits: Partial<MultiplexerLimits> = {}) {
    this.#openStream = openStream;
    this.#limits = { ...defaultLimits, ...limits };
  }

  /** Opens a watch. Beyond `watchesMax`, it ends at once with `overloaded`. */
  open<Name extends WatchName>(spec: WatchSpec<Name>): WatchControl {
    const { watchesMax, dedicatedMax } = this.#limits;
    if (this.#watches.size >= watchesMax) return rejectWatch(spec.onEnd, watchesMax);
    const close = (): void => {
      this.#dedicated.delete(watch);
      if (this.#watches.delete(watch)) watch.close();
    };
    const onEnd = (error: ClusterError): void => {
      close();
      spec.onEnd(error);
    };
    // A stream yields only changes of `spec.machine`, so the callback's type can be widened.
    const tracked = { ...spec, onEnd } as unknown as WatchSpec<WatchName>;
    const isDedicated = this.#dedicated.size < dedicatedMax;
    const watch = isDedicated ? this.#openStream(tracked) : this.#openShared(tracked);
    this.#watches.add(watch);
    if (isDedicated) this.#dedicated.add(watch);
    return {
      close,
      pause: () => watch.pause(),
      resume: () => {
        if (this.#watches.has(watch)) watch.resume();
      },
    };
  }

  close(): void {
    for (const watch of this.#watches) watch.close();
    this.#watches.clear();
    this.#dedicated.clear();
  }

  #openShared(spec: WatchSpec<WatchName>): WatchControl {
    const routing: WatchRouting<WatchName> = watchRouting[spec.machine];
    const source = { machine: spec.machine, filter: routing.widen(spec.filter) };
    const name = JSON.stringify(source);
    const group = this.#groups.get(name) ?? new WatchGroup(this.#openStream, source, this.#limits);
    this.#groups.set(name, group);
    // Copy the filter, which is indexed: the caller may reuse the object.
    const member = { spec: { ...spec, filter: { ...spec.filter } }, through: spec.after };
    const remove = (): void => group.remove(member);
    group.add(member);
    return { close: remove, pause: remove, resume: () => group.add(member) };
  }
}

function rejectWatch(onEnd: (error: ClusterError) => void, watchesMax: number): WatchControl {
  const detail = `this client has reached its limit of ${watchesMax} watches; close some first`;
  const pending = setImmediate(() => onEnd(new ClusterError('overloaded', detail)));
  return { close: () => clearImmediate(pending), pause: () => undefined, resume: () => undefined };
}
