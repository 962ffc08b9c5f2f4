import { ClusterError } from '../../common/errors/cluster-error.ts';
import { system } from '../../common/platform/system.ts';
import { mebibyte } from '../../common/types.ts';
import type { WatchName } from '../../machines/runtime/registry.ts';
import type { FeedSubscriber } from './watch-feed.ts';
import { WatchGroup, type WatchGroupLimits } from './watch-group.ts';
import { type WatchRouting, watchRouting } from './watch-routing.ts';
import type { OpenWatchStream, WatchControl, WatchSpec } from './watch-stream.ts';

export type MultiplexerLimits = WatchGroupLimits & {
  readonly watchesMax: number;
  /**
   * Maximum number of watches that get their own stream, filtered by the server. Further watches
   * share a stream.
   */
  readonly dedicatedMax: number;
  /**
   * Maximum number of shared streams. Each token needs a separate stream, and each stream has a
   * replay buffer.
   */
  readonly groupsMax: number;
  /** Maximum number of additional streams for watches that cannot use a shared stream. */
  readonly unsharedMax: number;
};

const defaultLimits: MultiplexerLimits = {
  watchesMax: 100_000,
  dedicatedMax: 64,
  groupsMax: 32,
  unsharedMax: 4096,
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
  readonly #dedicatedWatches = new Set<WatchControl>();
  readonly #groups = new Map<
    string,
    { readonly group: WatchGroup; readonly members: Set<FeedSubscriber> }
  >();
  readonly #unsharedWatches = new Set<WatchControl>();

  constructor(openStream: OpenWatchStream, limits: Partial<MultiplexerLimits> = {}) {
    this.#openStream = openStream;
    this.#limits = { ...defaultLimits, ...limits };
  }

  /** Opens a watch. Beyond `watchesMax`, it ends at once with `overloaded`. */
  open<Name extends WatchName>(spec: WatchSpec<Name>): WatchControl {
    const { watchesMax, dedicatedMax } = this.#limits;
    if (this.#watches.size >= watchesMax) return rejectWatch(spec.onEnd, `${watchesMax} watches`);
    const close = (): void => {
      this.#dedicatedWatches.delete(watch);
      if (this.#watches.delete(watch)) watch.close();
    };
    const onEnd = (error: ClusterError): void => {
      close();
      spec.onEnd(error);
    };
    // A stream yields only changes of `spec.machine`, so the callback's type can be widened.
    const trackedSpec = { ...spec, onEnd } as unknown as WatchSpec<WatchName>;
    const isDedicated = this.#dedicatedWatches.size < dedicatedMax;
    const watch = isDedicated ? this.#openStream(trackedSpec) : this.#openShared(trackedSpec);
    this.#watches.add(watch);
    if (isDedicated) this.#dedicatedWatches.add(watch);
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
    this.#dedicatedWatches.clear();
  }

  #openShared(spec: WatchSpec<WatchName>): WatchControl {
    const routing: WatchRouting<WatchName> = watchRouting[spec.machine];
    // The server authorizes a stream for one token, so callers must never share one.
    const source = { machine: spec.machine, filter: routing.widen(spec.filter), token: spec.token };
    const groupKey = JSON.stringify(source);
    const existingGroup = this.#groups.get(groupKey);
    if (!existingGroup && this.#groups.size >= this.#limits.groupsMax)
      return this.#openUnshared(spec);
    const group = existingGroup?.group ?? new WatchGroup(this.#openStream, source, this.#limits);
    const members = existingGroup?.members ?? new Set();
    this.#groups.set(groupKey, { group, members });
    const onEnd = (error: ClusterError): void => {
      if (error.code !== 'permissionDenied') {
        spec.onEnd(error);
        return;
      }
      // The caller lacks permission for the unfiltered shared stream. Retry on a separate stream
      // with the caller's narrower filter.
      control.close();
      control = this.#openUnshared({ ...member.spec, after: member.through, onEnd: spec.onEnd });
    };
    // Copy the filter. The watch is indexed by it, and the caller may modify the original object.
    const member: FeedSubscriber = {
      spec: { ...spec, filter: { ...spec.filter }, onEnd },
      through: spec.after,
      asOf: spec.reader?.asOf,
    };
    const close = (): void => {
      group.remove(member);
      if (members.delete(member) && members.size === 0) this.#groups.delete(groupKey);
    };
    let control = { close, pause: () => group.remove(member), resume: () => group.add(member) };
    members.add(member);
    group.add(member);
    return {
      close: () => control.close(),
      pause: () => control.pause(),
      resume: () => control.resume(),
    };
  }

  #openUnshared(spec: WatchSpec<WatchName>): WatchControl {
    const { unsharedMax } = this.#limits;
    if (this.#unsharedWatches.size >= unsharedMax) {
      return rejectWatch(spec.onEnd, `${unsharedMax} watches that cannot share a stream`);
    }
    const stream = this.#openStream(spec);
    this.#unsharedWatches.add(stream);
    const close = (): void => {
      this.#unsharedWatches.delete(stream);
      stream.close();
    };
    return { close, pause: () => stream.pause(), resume: () => stream.resume() };
  }
}

function rejectWatch(onEnd: (error: ClusterError) => void, limit: string): WatchControl {
  const message = `this client has reached its limit of ${limit}; close some first`;
  const rejectionTimer = system.setTimeout(() => onEnd(new ClusterError('overloaded', message)), 0);
  return {
    close: () => system.clearTimeout(rejectionTimer),
    pause: () => undefined,
    resume: () => undefined,
  };
}
