import { encodeUtf8, endOfPrefix } from '../../common/codec/byte-string.ts';
import { findMember } from '../../consensus/state/quorum.ts';
import type { Watcher } from '../../host/core/machine-watch.ts';
import type { ReadRejection } from '../../host/core/rejection.ts';
import type { WatchChange } from '../../machines/runtime/registry.ts';
import type { Environment } from '../cluster/environment.ts';
import type { WatchStream } from '../cluster/replies.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { assertInvariant } from '../core/failure.ts';
import { mixSeed, Random } from '../core/random.ts';
import { findLatestLeader } from '../faults/operator.ts';

type Connection = {
  readonly server: SimulatedServer;
  readonly startCount: number;
  readonly stream: WatchStream;
};

/**
 * Watches a key prefix and resumes on a random server after each disconnect. Checks that it
 * receives exactly the committed changes, once each and in order.
 */
export class SimulatedWatcher implements Watcher<WatchChange<'keys'>> {
  readonly #env: Environment;
  readonly #servers: readonly SimulatedServer[];
  readonly #random: Random;
  readonly #prefix: string;
  #connection: Connection | undefined;
  /** The revision up to which all changes were received. Undefined before the first message. */
  #lastRevision: number | undefined;
  /** The offset in the model's change history after the last received change. */
  #historyOffset = 0;
  #isStable = false;
  waitingBytes = 0;
  /** Whether the connection is closed, so that the server must stop sending. */
  isClosed = false;

  constructor(index: number, servers: readonly SimulatedServer[], env: Environment) {
    this.#servers = servers;
    this.#env = env;
    this.#random = new Random(mixSeed(env.options.seed, 13, index));
    this.#prefix = this.#random.pick(['', '', 'a', 'x', 'n'] as const);
  }

  /** Whether the watcher has received every committed change. */
  get isCaughtUp(): boolean {
    const { stateChecker } = this.#env.checker;
    return (
      this.#lastRevision !== undefined &&
      stateChecker.nextChange(this.#prefix, this.#historyOffset) === undefined
    );
  }

  start(): void {
    const pauseMs = this.#random.between(0.1, 1) * this.#env.options.timings.heartbeatIntervalMs;
    this.#env.queue.push(this.#env.now() + pauseMs, () => {
      this.#tick();
      this.start();
    });
  }

  /**
   * Connects only to members from now on, like a real client that has learned the membership.
   * Liveness depends on this, because other servers receive no changes, but safety does not.
   */
  stabilize(): void {
    this.#isStable = true;
  }

  send(changes: readonly WatchChange<'keys'>[], throughRevision: number): void {
    const { stateChecker } = this.#env.checker;
    if (this.#lastRevision === undefined)
      this.#historyOffset = stateChecker.offsetAfter(throughRevision);
    // Changes within one revision are atomic and may arrive in any order.
    const sortedChanges = [...changes].sort(
      (a, b) => a.revision - b.revision || (a.key < b.key ? -1 : 1),
    );
    for (const { key, revision, item } of sortedChanges) {
      const next = stateChecker.nextChange(this.#prefix, this.#historyOffset);
      const value = item?.value;
      const actual = `${key} ${revision} ${value}`;
      const { change } = next ?? {};
      const expected = `${change?.key} ${change?.revision} ${change?.value}`;
      assertInvariant(
        actual === expected,
        `a watcher received "${actual}", expected "${expected}"`,
      );
      this.#historyOffset = next?.offset ?? this.#historyOffset;
      this.waitingBytes += key.length + (value?.length ?? 0);
      this.#env.coverage.increment('watch event delivered');
    }
    const missedChange = stateChecker.nextChange(this.#prefix, this.#historyOffset)?.change;
    const isComplete = missedChange === undefined || missedChange.revision > throughRevision;
    assertInvariant(
      isComplete,
      `a watcher advanced to revision ${throughRevision} but missed ${missedChange?.revision}`,
    );
    this.#lastRevision = Math.max(throughRevision, this.#lastRevision ?? 0);
  }

  end({ reason }: ReadRejection): void {
    assertInvariant(reason === 'forgotten', `a watch ended unexpectedly: ${reason}`);
    this.#env.coverage.increment('watch revision compacted');
    this.#disconnect();
    this.#lastRevision = undefined;
  }

  #tick(): void {
    const connection = this.#connection;
    const isConnectionBroken =
      connection?.startCount !== connection?.server.startCount || this.#random.chance(0.03);
    // Like the real client, abandon a server that has no leader and therefore sends nothing.
    const isLeaderless =
      connection !== undefined && connection.server.replica?.leader === undefined;
    const shouldAbandon = isLeaderless && this.#random.chance(0.2);
    if (connection === undefined || isConnectionBroken || shouldAbandon) this.#connect();
    else if (this.#random.chance(0.7)) {
      this.waitingBytes = 0;
      connection.stream.drained();
    }
  }

  #connect(): void {
    this.#disconnect();
    const candidates = this.#listCandidates();
    const server = candidates[this.#random.below(candidates.length)];
    if (server === undefined) return;
    this.isClosed = false;
    this.waitingBytes = 0;
    const start = encodeUtf8(this.#prefix);
    const eventTypes = { puts: true, deletes: true, withPrevious: false };
    const filter = { start, end: endOfPrefix(start), ...eventTypes };
    const stream = server.endpoint.watch({ filter, after: this.#lastRevision }, this);
    // The watch may have ended synchronously.
    if (stream !== undefined && !this.isClosed) {
      this.#connection = { server, startCount: server.startCount, stream };
    }
  }

  #listCandidates(): readonly SimulatedServer[] {
    const config = this.#isStable ? findLatestLeader(this.#servers)?.config : undefined;
    if (config === undefined) return this.#servers;
    return this.#servers.filter(({ id }) => findMember(config, id) !== undefined);
  }

  #disconnect(): void {
    this.isClosed = true;
    this.#connection?.stream.stop();
    this.#connection = undefined;
  }
}
