import { setImmediate as turn } from 'node:timers/promises';
import test from 'ava';
import {
  createKeySerializer,
  encodeChanges,
  type KeyChange,
} from '../../../src/api/watch-events.ts';
import { encodeUtf8, endOfPrefix } from '../../../src/common/codec/byte-string.ts';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import type { OpenWatch, WatchSubject } from '../../../src/gateway/watch/paced-watch.ts';
import { SharedWatch, type WatchReader } from '../../../src/gateway/watch/shared-watch.ts';
import { checkWatchEvents } from '../../api/watch-event-checks.ts';
import { createOwner } from '../../common/memory/test-budget.ts';
import { until } from '../../fixtures/until.ts';

/* Tests SharedWatch with an in-memory history and fast, slow and stalled readers. */

const createChange = (revision: number, bytes: number): KeyChange => ({
  key: encodeUtf8(`k${revision}`),
  revision,
  item: {
    key: encodeUtf8(`k${revision}`),
    value: encodeUtf8('x'.repeat(bytes)),
    type: 'text/plain',
    bytes,
    version: 1,
    createRevision: revision,
    modRevision: revision,
    lease: undefined,
    ttlMs: undefined,
    token: undefined,
  },
  previous: undefined,
});

const owner = createOwner();
const prefix = encodeUtf8('k');
const subject: WatchSubject<'keys'> = {
  machine: 'keys',
  filter: {
    start: prefix,
    end: endOfPrefix(prefix),
    puts: true,
    deletes: true,
    withPrevious: false,
  },
  serialize: createKeySerializer({ withPrevious: false }),
};

/** A fake cluster that sends each watch all changes after its starting revision. */
class FakeCluster {
  readonly #valueBytes: number;
  #newestRevision = 0;
  readonly #watches = new Set<{ through: number; push: () => void }>();
  openedCount = 0;

  constructor(valueBytes = 10) {
    this.#valueBytes = valueBytes;
  }

  get watchCount(): number {
    return this.#watches.size;
  }

  readonly open: OpenWatch<'keys'> = ({ after, onChanges }) => {
    this.openedCount += 1;
    const watch = { through: after, push: (): void => undefined };
    watch.push = () => {
      // Deliver a few revisions at a time, as a server would.
      while (this.#watches.has(watch) && watch.through < this.#newestRevision) {
        const first = watch.through + 1;
        watch.through = Math.min(this.#newestRevision, watch.through + 3);
        const revisions = Array.from(
          { length: watch.through - first + 1 },
          (_, index) => first + index,
        );
        // Odd revisions have two changes, and every fifth revision has no matching change.
        const changes = revisions
          .filter(revision => revision % 5 !== 0)
          .flatMap(revision =>
            Array.from({ length: 1 + (revision % 2) }, () =>
              createChange(revision, this.#valueBytes),
            ),
          );
        onChanges(changes, watch.through);
      }
    };
    this.#watches.add(watch);
    setImmediate(watch.push);
    return { close: () => this.#watches.delete(watch) };
  };

  advance(revisions: number): void {
    this.#newestRevision += revisions;
    for (const watch of [...this.#watches]) watch.push();
  }
}

class Reader implements WatchReader {
  seen: number;
  readonly start: number;
  readonly owner = owner;
  ended: string | undefined;
  backlogBytes = 0;
  /** If true, writes accumulate in the backlog until `drain` is called. */
  isStuck = false;
  readonly chunks: Buffer[] = [];
  readonly #drainCallbacks: (() => void)[] = [];

  constructor(start: number) {
    this.seen = start;
    this.start = start;
  }

  get isFull(): boolean {
    return this.backlogBytes > 1024 * 1024;
  }

  write(bytes: Buffer): void {
    this.chunks.push(bytes);
    if (this.isStuck) this.backlogBytes += bytes.length;
  }

  end(code: string): void {
    this.ended = code;
  }

  onceDrained(run: () => void): void {
    this.#drainCallbacks.push(run);
  }

  drain(): void {
    this.backlogBytes = 0;
    for (const run of this.#drainCallbacks.splice(0)) run();
  }

  get text(): string {
    return Buffer.concat(this.chunks).toString();
  }

  /** The revisions of the events received. */
  get revisions(): number[] {
    return [...this.text.matchAll(/"revision":(\d+)\}/g)].map(([, number]) => Number(number));
  }
}

/** Returns the event revisions that a reader starting after `start` must receive, in order. */
const expectedRevisions = (start: number, through: number): number[] =>
  Array.from({ length: through - start }, (_, index) => start + 1 + index)
    .filter(revision => revision % 5 !== 0)
    .flatMap(revision => Array.from({ length: 1 + (revision % 2) }, () => revision));

const createSharedWatch = (
  cluster: FakeCluster,
  after: number,
  onClose = (): void => undefined,
): SharedWatch<'keys'> => new SharedWatch({ open: cluster.open, subject, after, owner, onClose });

test.serial(
  "SharedWatch delivers each key change after a subscriber's start revision exactly once and in order, whenever it subscribes",
  async t => {
    const cluster = new FakeCluster();
    cluster.advance(20);
    const watch = createSharedWatch(cluster, 20);
    const readers: Reader[] = [];
    let newest = 20;
    for (let step = 0; step < 60; step += 1) {
      // Start before the buffer, inside it, at the current revision, or in the future.
      const start = [0, Math.max(0, newest - 7), newest, newest + 4][step % 4] ?? 0;
      const reader = new Reader(start);
      readers.push(reader);
      watch.join(reader);
      cluster.advance(1 + (step % 4));
      newest += 1 + (step % 4);
      if (step % 3 === 0) await turn();
    }
    cluster.advance(10);
    newest += 10;
    await until('all readers are up to date', () => readers.every(({ seen }) => seen >= newest));
    for (const reader of readers) {
      t.deepEqual(
        reader.revisions,
        expectedRevisions(reader.start, newest),
        `from ${reader.start}`,
      );
      t.is(reader.ended, undefined);
    }
    t.is(cluster.watchCount, 1, 'all catch-up watches are closed');
    t.is(watch.upstreamCount, 1);
  },
);

test.serial(
  'SharedWatch sets the ID of each server-sent event to the latest revision whose key changes have all been sent',
  async t => {
    const cluster = new FakeCluster();
    const watch = createSharedWatch(cluster, 0);
    const reader = new Reader(0);
    watch.join(reader);
    cluster.advance(4);
    await until('the reader is up to date', () => reader.seen === 4);
    const ids = [...reader.text.matchAll(/^id:(\d+)$/gm)].map(([, id]) => Number(id));
    // Revisions 1 and 3 have two changes each. The first change of each pair has the previous
    // revision as its event ID, because its own revision is not fully delivered yet.
    t.deepEqual(ids, [0, 1, 2, 2, 3, 4]);
  },
);

test.serial(
  'resuming a watch partway through a batch of changes delivers exactly the remaining events',
  t => {
    t.is(checkWatchEvents(), undefined);
  },
);

test.serial(
  'SharedWatch closes its watch on the cluster when its last subscriber leaves',
  async t => {
    const cluster = new FakeCluster();
    let isClosed = false;
    const watch = createSharedWatch(cluster, 0, () => {
      isClosed = true;
    });
    const readers = [new Reader(0), new Reader(0)];
    for (const reader of readers) watch.join(reader);
    for (const reader of readers) {
      t.false(isClosed);
      watch.leave(reader);
    }
    t.true(isClosed);
    t.is(cluster.watchCount, 0);
  },
);

test.serial(
  'SharedWatch encodes each event once for all subscribers and opens an extra cluster watch only for changes it no longer buffers',
  async t => {
    const cluster = new FakeCluster(100_000);
    const watch = createSharedWatch(cluster, 0);
    const readers = Array.from({ length: 200 }, () => new Reader(0));
    for (const reader of readers) watch.join(reader);
    for (let step = 0; step < 40; step += 1) {
      cluster.advance(3);
      await turn();
    }
    await until('all readers are up to date', () => readers.every(({ seen }) => seen === 120));
    const [first, ...others] = readers;
    for (const other of others) {
      t.true(other.chunks.every((chunk, index) => chunk.buffer === first?.chunks[index]?.buffer));
    }
    // Only a reader that is behind the replay buffer needs its own upstream watch.
    const opened = cluster.openedCount;
    const recentReader = new Reader(118);
    watch.join(recentReader);
    t.is(recentReader.seen, 120);
    t.is(cluster.openedCount, opened);
    const laggingReader = new Reader(3);
    watch.join(laggingReader);
    t.is(cluster.openedCount, opened + 1);
    await until('the reader catches up', () => laggingReader.seen === 120);
  },
);

test.serial(
  'SharedWatch sends nothing more to a subscriber that stops reading while another keeps receiving, and loses no change when it resumes',
  async t => {
    const cluster = new FakeCluster(200_000);
    const watch = createSharedWatch(cluster, 0);
    const stalledReader = new Reader(0);
    stalledReader.isStuck = true;
    const healthyReader = new Reader(0);
    watch.join(stalledReader);
    watch.join(healthyReader);
    for (let step = 0; step < 30; step += 1) {
      cluster.advance(3);
      await turn();
    }
    await until('the healthy reader is up to date', () => healthyReader.seen === 90);
    t.true(stalledReader.backlogBytes < 2 * 1024 * 1024, `${stalledReader.backlogBytes} bytes`);
    stalledReader.isStuck = false;
    stalledReader.drain();
    await until('the stalled reader is up to date', () => stalledReader.seen === 90);
    t.deepEqual(stalledReader.revisions, expectedRevisions(0, 90));
    t.deepEqual([stalledReader.ended, healthyReader.ended], [undefined, undefined]);
  },
);

test.serial(
  'SharedWatch closes its watch on the cluster while no subscriber reads, and reopens it without a gap',
  async t => {
    const cluster = new FakeCluster(200_000);
    const watch = createSharedWatch(cluster, 0);
    const reader = new Reader(0);
    reader.isStuck = true;
    watch.join(reader);
    cluster.advance(60);
    await until('the watch is suspended', () => watch.isSuspended);
    t.is(cluster.watchCount, 0);
    reader.isStuck = false;
    reader.drain();
    await until('the reader is up to date', () => reader.seen === 60);
    t.deepEqual(reader.revisions, expectedRevisions(0, 60));
  },
);

test.serial(
  'stalled subscribers that replay history do not keep another from replaying it',
  async t => {
    const cluster = new FakeCluster(600_000);
    cluster.advance(3);
    const watch = createSharedWatch(cluster, 3);
    const readers = Array.from({ length: 34 }, () => new Reader(0));
    for (const [index, reader] of readers.entries()) {
      reader.isStuck = index < 33;
      watch.join(reader);
    }
    await until('the last reader is up to date', () => readers.at(-1)?.seen === 3);
    t.deepEqual(readers.at(-1)?.revisions, expectedRevisions(0, 3));
    for (const reader of readers) watch.leave(reader);
  },
);

test.serial(
  'SharedWatch pauses the replay of past changes for a slow subscriber, so its unsent data stays bounded and no change is lost',
  async t => {
    const cluster = new FakeCluster(200_000);
    cluster.advance(300);
    const watch = createSharedWatch(cluster, 300);
    const slowReader = new Reader(0);
    slowReader.isStuck = true;
    watch.join(slowReader);
    for (let drains = 0; slowReader.seen < 300; drains += 1) {
      await turn();
      t.true(slowReader.backlogBytes < 8 * 1024 * 1024, `${slowReader.backlogBytes} bytes`);
      slowReader.drain();
      t.true(drains < 1000);
    }
    t.is(slowReader.ended, undefined);
    t.deepEqual(slowReader.revisions, expectedRevisions(0, 300));
  },
);

test.serial(
  'SharedWatch does not disconnect a subscriber as too slow when catching up from an old revision ends in a burst of buffered events',
  async t => {
    const cluster = new FakeCluster(200_000);
    cluster.advance(300);
    const watch = createSharedWatch(cluster, 250);
    watch.join(new Reader(300));
    await turn();
    // This reader drains its whole backlog once per event-loop iteration.
    const resumedReader = new Reader(0);
    resumedReader.isStuck = true;
    watch.join(resumedReader);
    for (
      let drains = 0;
      resumedReader.seen < 300 && resumedReader.ended === undefined;
      drains += 1
    ) {
      await turn();
      resumedReader.drain();
      t.true(drains < 1000);
    }
    t.is(resumedReader.ended, undefined);
    t.deepEqual(resumedReader.revisions, expectedRevisions(0, 300));
  },
);

test.serial(
  "SharedWatch ends every subscriber's event stream with the error code when its watch on the cluster fails",
  async t => {
    let end: ((error: ClusterError) => void) | undefined;
    const noop = (): void => undefined;
    let isClosed = false;
    const watch = new SharedWatch({
      open: ({ onEnd }) => {
        end ??= onEnd;
        return { close: noop };
      },
      subject,
      after: 10,
      owner,
      onClose: () => {
        isClosed = true;
      },
    });
    const readers = [10, 10, 3].map(index => new Reader(index));
    for (const reader of readers) watch.join(reader);
    end?.(new ClusterError('forgotten', 'no longer kept'));
    await until('the watch has ended', () => isClosed);
    t.deepEqual(
      readers.map(({ ended }) => ended),
      ['forgotten', 'forgotten', 'forgotten'],
    );
    t.true(isClosed);
  },
);

test.serial(
  'a compaction that overtakes the upstream watch ends only the readers that it has overtaken too',
  async t => {
    const cluster = new FakeCluster();
    let end: ((error: ClusterError) => void) | undefined;
    const open: OpenWatch<'keys'> = options => {
      if (end !== undefined) return cluster.open(options);
      end = options.onEnd;
      return { close: () => undefined };
    };
    const watch = new SharedWatch({ open, subject, after: 10, owner, onClose: () => undefined });
    const [behind, atOldest, ahead] = [new Reader(49), new Reader(50), new Reader(90)];
    for (const reader of [behind, atOldest, ahead]) watch.join(reader);
    cluster.advance(100);
    end?.(new ClusterError('forgotten', 'no longer kept', { oldest: 50 }));
    await until('the readers have caught up', () => ahead.seen === 100 && atOldest.seen === 100);
    t.deepEqual([behind.ended, atOldest.ended, ahead.ended], ['forgotten', undefined, undefined]);
    t.deepEqual(atOldest.revisions, expectedRevisions(50, 100));
    t.deepEqual(ahead.revisions, expectedRevisions(90, 100));
    for (const reader of [atOldest, ahead]) watch.leave(reader);
    t.is(cluster.watchCount, 0);
  },
);

test('a message in the replay buffer holds no more memory than its length', t => {
  for (const changes of [[], [createChange(1, 10), createChange(2, 10)]]) {
    const { bytes } = encodeChanges(changes, { before: 0, through: 2 }, subject.serialize);
    t.is(bytes.buffer.byteLength, bytes.length);
  }
});
