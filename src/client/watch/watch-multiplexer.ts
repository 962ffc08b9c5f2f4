import { ClusterError } from '../../common/errors/cluster-error.ts';
import { system } from '../../common/platform/system.ts';
import { mebibyte } from '../../common/types.ts';
import type { Grant } from '../../machines/auth/grant.ts';
import type { WatchName } from '../../machines/runtime/registry.ts';
import type { FeedSubscriber } from './watch-feed.ts';
import { type StreamSource, WatchGroup, type WatchGroupLimits } from './watch-group.ts';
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
  unwantedRepliesMax: 100,
  bufferMaxBytes: 8 * mebibyte,
};

/** Returns the grants of a watch's token. */
export type ListGrants = () => Promise<readonly Grant[]>;

type Watch = FeedSubscriber & {
  readonly listGrants: ListGrants | undefined;
  readonly onEnd: (error: ClusterError) => void;
  /** Controls its own stream or its membership of a group. Undefined while it is between them. */
  source: WatchControl | undefined;
  isPaused: boolean;
  /** Counts the shared streams that its token was denied. */
  denialCount: number;
};

type Group = {
  readonly group: WatchGroup;
  readonly members: Set<Watch>;
  readonly token: StreamSource['token'];
  /** The grants to which its filter is limited, if the token may not read the whole feed. */
  readonly grants: readonly Grant[] | undefined;
};

/**
 * Maps the watches of one client to a bounded number of gRPC streams. Each stream costs the server
 * time on every write, and HTTP/2 silently queues streams beyond the connection's limit. So only
 * a few watches get their own stream; more share one and are filtered in the client.
 */
export class WatchMultiplexer {
  readonly #openStream: OpenWatchStream;
  readonly #limits: MultiplexerLimits;
  readonly #watches = new Set<Watch>();
  readonly #dedicatedWatches = new Set<Watch>();
  readonly #unsharedWatches = new Set<Watch>();
  readonly #groups = new Map<string, Group>();
  /** The requests for grants that are in flight, by token. */
  readonly #grantRequests = new Map<StreamSource['token'], Promise<readonly Grant[]>>();

  constructor(openStream: OpenWatchStream, limits: Partial<MultiplexerLimits> = {}) {
    this.#openStream = openStream;
    this.#limits = { ...defaultLimits, ...limits };
  }

  /** Opens a watch. Beyond `watchesMax`, it ends at once with `overloaded`. */
  open<Name extends WatchName>(spec: WatchSpec<Name>, listGrants?: ListGrants): WatchControl {
    const { watchesMax, dedicatedMax } = this.#limits;
    if (this.#watches.size >= watchesMax) return rejectWatch(spec.onEnd, `${watchesMax} watches`);
    const onEnd = (error: ClusterError): void => this.#onSourceEnd(watch, error);
    // Copy the filter. The watch is indexed by it, and the caller may modify the original object.
    const ownSpec = { ...spec, filter: { ...(spec.filter as object) }, onEnd };
    const watch: Watch = {
      // A stream yields only changes of `spec.machine`, so the callback's type can be widened.
      spec: ownSpec as unknown as WatchSpec<WatchName>,
      through: spec.after,
      asOf: spec.reader?.asOf,
      listGrants,
      onEnd: spec.onEnd,
      source: undefined,
      isPaused: false,
      denialCount: 0,
    };
    this.#watches.add(watch);
    const grants = this.#findGrants(watch);
    if (this.#hasGroup(watch, grants) || this.#dedicatedWatches.size >= dedicatedMax)
      this.#share(watch, grants);
    else this.#openOwnStream(watch, this.#dedicatedWatches);
    return {
      close: () => this.#close(watch),
      pause: () => setPaused(watch, true),
      resume: () => setPaused(watch, false),
    };
  }

  close(): void {
    for (const watch of this.#watches) this.#close(watch);
  }

  #close(watch: Watch): void {
    this.#watches.delete(watch);
    this.#detach(watch);
  }

  #detach(watch: Watch): void {
    this.#dedicatedWatches.delete(watch);
    this.#unsharedWatches.delete(watch);
    watch.source?.close();
    watch.source = undefined;
  }

  #onSourceEnd(watch: Watch, error: ClusterError): void {
    const isShared = !this.#dedicatedWatches.has(watch) && !this.#unsharedWatches.has(watch);
    if (!isShared || error.code !== 'permissionDenied') {
      this.#close(watch);
      watch.onEnd(error);
      return;
    }
    // The caller may not read all of the shared stream. Only a server decides about its own filter.
    this.#detach(watch);
    watch.denialCount += 1;
    if (watch.denialCount > 1) this.#openUnshared(watch);
    else void this.#shareWithinGrants(watch);
  }

  async #shareWithinGrants(watch: Watch): Promise<void> {
    const { listGrants = () => Promise.resolve([]), spec } = watch;
    const requests = this.#grantRequests;
    const grants = await requests.getOrInsertComputed(spec.token, () =>
      listGrants()
        .catch(() => [])
        .finally(() => requests.delete(spec.token)),
    );
    if (!this.#watches.has(watch)) return;
    if (getRouting(watch).widenWithin?.(spec.filter, grants)) this.#share(watch, grants);
    else this.#openUnshared(watch);
  }

  /** Returns the grants with which an open group of the same token could serve the watch. */
  #findGrants(watch: Watch): readonly Grant[] | undefined {
    if (this.#hasGroup(watch, undefined)) return undefined;
    const { token, filter } = watch.spec;
    const { grants } =
      this.#groups.values().find(group => group.token === token && group.grants) ?? {};
    return grants && getRouting(watch).widenWithin?.(filter, grants) ? grants : undefined;
  }

  #hasGroup(watch: Watch, grants: readonly Grant[] | undefined): boolean {
    return this.#groups.size > 0 && this.#groups.has(toGroupKey(toSource(watch, grants)));
  }

  #share(watch: Watch, grants: readonly Grant[] | undefined): void {
    const source = toSource(watch, grants);
    const key = toGroupKey(source);
    if (!this.#groups.has(key) && this.#groups.size >= this.#limits.groupsMax) {
      this.#openUnshared(watch);
      return;
    }
    const { group, members } = this.#groups.getOrInsertComputed(key, () => ({
      group: new WatchGroup(this.#openStream, source, this.#limits, () => this.#adopt(key, grants)),
      members: new Set(),
      token: source.token,
      grants,
    }));
    watch.source = {
      close: () => {
        group.remove(watch);
        if (members.delete(watch) && members.size === 0) this.#groups.delete(key);
      },
      pause: () => group.remove(watch),
      resume: () => group.add(watch),
    };
    members.add(watch);
    if (!watch.isPaused) group.add(watch);
  }

  /** Moves to a group the watches whose own streams carry a part of its changes again. */
  #adopt(key: string, grants: readonly Grant[] | undefined): void {
    for (const watch of [...this.#dedicatedWatches]) {
      if (!this.#groups.has(key) || toGroupKey(toSource(watch, grants)) !== key) continue;
      this.#detach(watch);
      this.#share(watch, grants);
    }
  }

  #openUnshared(watch: Watch): void {
    const { unsharedMax } = this.#limits;
    if (this.#unsharedWatches.size < unsharedMax) this.#openOwnStream(watch, this.#unsharedWatches);
    else
      watch.source = rejectWatch(
        watch.spec.onEnd,
        `${unsharedMax} watches that cannot share a stream`,
      );
  }

  #openOwnStream(watch: Watch, kind: Set<Watch>): void {
    const { spec, through: after, asOf } = watch;
    kind.add(watch);
    watch.source = this.#openStream({
      ...spec,
      after,
      reader: asOf === undefined ? spec.reader : { ...spec.reader, asOf },
      onRemovals: report => {
        watch.asOf = report.asOf;
      },
      onChanges: (changes, through) => {
        watch.through = through;
        spec.onChanges(changes, through);
      },
    });
    if (watch.isPaused) watch.source.pause();
  }
}

function setPaused(watch: Watch, isPaused: boolean): void {
  watch.isPaused = isPaused;
  watch.source?.[isPaused ? 'pause' : 'resume']();
}

const getRouting = ({ spec }: Watch): WatchRouting<WatchName> => watchRouting[spec.machine];

/** Describes the shared stream for a watch: that of a grant if one covers it, or the whole feed. */
function toSource(watch: Watch, grants: readonly Grant[] | undefined): StreamSource {
  const [{ machine, filter, token }, routing] = [watch.spec, getRouting(watch)];
  const granted = grants && routing.widenWithin?.(filter, grants);
  return { machine, filter: granted ?? routing.widen(filter), token };
}

/** The server authorizes a stream for one token, so callers must never share one. */
const toGroupKey = (source: StreamSource): string => JSON.stringify(source);

function rejectWatch(onEnd: (error: ClusterError) => void, limit: string): WatchControl {
  const message = `this client has reached its limit of ${limit}; close some first`;
  const rejectionTimer = system.setTimeout(() => onEnd(new ClusterError('overloaded', message)), 0);
  return {
    close: () => system.clearTimeout(rejectionTimer),
    pause: () => undefined,
    resume: () => undefined,
  };
}
