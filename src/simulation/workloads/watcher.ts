import { endOfPrefix, utf8BytesOf } from '../../common/codec/byte-string.ts';
import type { Watcher } from '../../host/core/machine-watch.ts';
import type { HostRefusal } from '../../host/core/rejection.ts';
import type { WatchChange } from '../../machines/runtime/registry.ts';
import type { Surroundings } from '../cluster/environment.ts';
import type { WatchStream } from '../cluster/replies.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { demand } from '../core/failure.ts';
import { mix, Random } from '../core/random.ts';

type Connection = {
  readonly server: SimulatedServer;
  readonly life: number;
  readonly stream: WatchStream;
};

/**
 * Watches a key prefix and resumes on a random server after each disconnect. Checks that it
 * receives exactly the committed changes, once each and in order.
 */
export class SimulatedWatcher implements Watcher<WatchChange<'keys'>> {
  readonly #around: Surroundings;
  readonly #servers: readonly SimulatedServer[];
  readonly #random: Random;
  readonly #prefix: string;
  #connection: Connection | undefined;
  /** The revision up to which all changes were received. Undefined before the first message. */
  #through: number | undefined;
  /** The offset in the model's change history after the last received change. */
  #place = 0;
  waitingBytes = 0;
  /** Whether the connection is closed, so that the server must stop sending. */
  isGone = false;

  constructor(place: number, servers: readonly SimulatedServer[], around: Surroundings) {
    this.#servers = servers;
    this.#around = around;
    this.#random = new Random(mix(around.options.seed, 13, place));
    this.#prefix = this.#random.pick(['', '', 'a', 'x', 'n'] as const);
  }

  /** Whether the watcher has received every committed change. */
  get isTold(): boolean {
    const { chronicle } = this.#around.oracle;
    return (
      this.#through !== undefined && chronicle.nextChange(this.#prefix, this.#place) === undefined
    );
  }

  start(): void {
    const pauseMs = this.#random.between(0.1, 1) * this.#around.options.timings.heartbeatIntervalMs;
    this.#around.queue.push(this.#around.now() + pauseMs, () => {
      this.#goOn();
      this.start();
    });
  }

  tell(changes: readonly WatchChange<'keys'>[], through: number): void {
    const { chronicle } = this.#around.oracle;
    if (this.#through === undefined) this.#place = chronicle.placeAfter(through);
    // Changes within one revision are atomic and may arrive in any order.
    const ordered = [...changes].sort(
      (a, b) => a.revision - b.revision || (a.key < b.key ? -1 : 1),
    );
    for (const { key, revision, item } of ordered) {
      const next = chronicle.nextChange(this.#prefix, this.#place);
      const value = item?.value;
      const told = `${key} ${revision} ${value}`;
      const { change } = next ?? {};
      const expected = `${change?.key} ${change?.revision} ${change?.value}`;
      demand(told === expected, `a watcher received "${told}", expected "${expected}"`);
      this.#place = next?.place ?? this.#place;
      this.waitingBytes += key.length + (value?.length ?? 0);
      this.#around.marks.note('watch event delivered');
    }
    const missed = chronicle.nextChange(this.#prefix, this.#place)?.change;
    const isAll = missed === undefined || missed.revision > through;
    demand(isAll, `a watcher advanced to revision ${through} but missed ${missed?.revision}`);
    this.#through = Math.max(through, this.#through ?? 0);
  }

  end({ reason }: HostRefusal): void {
    demand(reason === 'forgotten', `a watch ended unexpectedly: ${reason}`);
    this.#around.marks.note('watch revision compacted');
    this.#leave();
    this.#through = undefined;
  }

  #goOn(): void {
    const connection = this.#connection;
    const isBroken = connection?.life !== connection?.server.life || this.#random.chance(0.03);
    // Like the real client, abandon a server that has no leader and therefore sends nothing.
    const isSilent = connection !== undefined && connection.server.replica?.leader === undefined;
    const isGivenUp = isSilent && this.#random.chance(0.2);
    if (connection === undefined || isBroken || isGivenUp) this.#connect();
    else if (this.#random.chance(0.7)) {
      this.waitingBytes = 0;
      connection.stream.drained();
    }
  }

  #connect(): void {
    this.#leave();
    const server = this.#servers[this.#random.below(this.#servers.length)];
    if (server === undefined) return;
    this.isGone = false;
    this.waitingBytes = 0;
    const start = utf8BytesOf(this.#prefix);
    const wanted = { puts: true, deletes: true, withPrevious: false };
    const filter = { start, end: endOfPrefix(start), ...wanted };
    const stream = server.door.watch({ filter, after: this.#through }, this);
    // The watch may have ended synchronously.
    if (stream !== undefined && !this.isGone) {
      this.#connection = { server, life: server.life, stream };
    }
  }

  #leave(): void {
    this.isGone = true;
    this.#connection?.stream.stop();
    this.#connection = undefined;
  }
}
