import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import {
  type MultiplexerLimits,
  WatchMultiplexer,
} from '../../../src/client/watch/watch-multiplexer.ts';
import type { WatchStreamSpec } from '../../../src/client/watch/watch-stream.ts';
import { type ByteString, endOfKey } from '../../../src/common/codec/byte-string.ts';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { changesAfter, getWatchCursor } from '../../../src/machines/runtime/query.ts';
import type { Operation, WatchFilter } from '../../../src/machines/runtime/registry.ts';
import type { Case } from '../../fixtures/cases.ts';
import { until } from '../../fixtures/until.ts';
import { LogHarness } from '../../machines/runtime/log-harness.ts';
import { narrowingCases } from './narrowing-cases.ts';
import { sharedGrantCases } from './shared-grant-cases.ts';

type Filter = WatchFilter<'keys'>;
type Stream = { readonly spec: WatchStreamSpec<'keys'>; through: number | undefined };

const bytes = (text: string) => text as ByteString;
const view = { nowMs: 0, wallMs: 0, leaseRemainingMs: () => undefined };
const allKeysFilter = {
  start: bytes(''),
  end: bytes(''),
  puts: true,
  deletes: true,
  withPrevious: false,
};
const put = (key: string): Operation => ({
  ...{ op: 'keys.put', key: bytes(key), value: bytes('v'), type: 'text/plain' },
  ...{ ttlMs: undefined, lease: undefined, wantsPrevious: false },
});
const remove = (key: string): Operation => ({
  ...{ op: 'keys.delete', start: bytes(key), end: endOfKey(bytes(key)), wantsPrevious: false },
});

/** A multiplexer over the real state machine, with streams that advance only on request. */
class Harness {
  readonly streams = new Set<Stream>();
  readonly multiplexer: WatchMultiplexer;
  readonly #log = new LogHarness();

  constructor(limits: Partial<MultiplexerLimits> = {}) {
    this.#log.open();
    this.multiplexer = new WatchMultiplexer(
      spec => {
        const stream = { spec, through: spec.after } as unknown as Stream;
        this.streams.add(stream);
        return {
          close: () => this.streams.delete(stream),
          pause: assert.fail,
          resume: assert.fail,
        };
      },
      { dedicatedMax: 0, catchUpsMax: 1, bufferMaxBytes: 1500, ...limits },
    );
  }

  get revision(): number {
    return getWatchCursor(this.#log.state.states, 'keys');
  }

  write(...success: Operation[]): void {
    this.#log.transact({ compare: [], success, failure: [] });
  }

  read(filter: Filter, place: number, maxBytes = 1e9) {
    return changesAfter(this.#log.state.states, 'keys', { cursor: place, maxBytes }, filter, view);
  }

  watch(filter: Filter, after: number, onChanges?: () => void) {
    const received: unknown[] = [];
    const errors: string[] = [];
    const control = this.multiplexer.open({
      ...{ machine: 'keys' as const, filter, after },
      onChanges: changes => {
        received.push(...changes);
        onChanges?.();
      },
      onEnd: ({ code }) => errors.push(code),
    });
    return { ...control, received, errors, expected: () => this.read(filter, after).changes };
  }

  advance(stream: Stream | undefined, maxBytes?: number): void {
    if (stream === undefined) return;
    const { spec } = stream;
    const { changes, through } = this.read(spec.filter, stream.through ?? this.revision, maxBytes);
    stream.through = through;
    spec.onChanges(changes, through);
  }

  async drain(): Promise<void> {
    await Promise.resolve();
    for (const stream of this.streams) this.advance(stream);
  }

  endSharedStream(code: 'forgotten' | 'refused'): void {
    const sharedStream = [...this.streams].find(({ spec }) => spec.after === undefined);
    // A stream that starts at the current revision cannot begin with compacted history.
    if (code === 'forgotten' && sharedStream?.through === undefined) return;
    sharedStream?.spec.onEnd(new ClusterError(code, 'injected'));
  }
}

const keys = ['a', 'a\0', 'ab', 'ac', 'a\xff', 'b', '\xff'];
const key = fc.constantFrom(...keys);
const bound = fc.constantFrom('', ...keys).map(bytes);
const flag = fc.boolean();
const step = fc.record({
  action: fc.constantFrom(
    ...([
      'write',
      'write',
      'advance',
      'advance',
      'advance',
      'watch',
      'pause',
      'resume',
      'fail',
    ] as const),
  ),
  pick: fc.nat(20),
  operations: fc.array(fc.oneof(key.map(put), key.map(remove)), { minLength: 1, maxLength: 4 }),
  filter: fc.record({ start: bound, end: bound, puts: flag, deletes: flag, withPrevious: flag }),
});

const matchesServerFiltering = fc.property(fc.array(step, { minLength: 60 }), async steps => {
  const harness = new Harness();
  const watches: ReturnType<Harness['watch']>[] = [];
  try {
    for (const { action, pick, operations, filter } of steps) {
      const actions = {
        write: () => harness.write(...operations),
        advance: () => harness.advance([...harness.streams][pick % harness.streams.size], pick + 1),
        watch: () => watches.push(harness.watch(filter, pick % (harness.revision + 2))),
        pause: () => watches[pick % watches.length]?.pause(),
        resume: () => watches[pick % watches.length]?.resume(),
        fail: () => pick < 5 && harness.endSharedStream('forgotten'),
      };
      actions[action]();
      await Promise.resolve();
      assert(harness.streams.size <= 4, 'two groups have one feed and one catch-up each');
    }
    for (const watch of watches) watch.resume();
    await harness.drain();
    for (const { received, expected } of watches) assert.deepEqual(received, expected());
  } finally {
    harness.multiplexer.close();
  }
  assert.equal(harness.streams.size, 0);
});

export const watchMultiplexerCases: readonly Case[] = [
  ...sharedGrantCases,
  ...narrowingCases,
  {
    title: 'a watch that moves from its own stream to a shared one receives each change once',
    async run() {
      const harness = new Harness({ dedicatedMax: 1 });
      const first = harness.watch(allKeysFilter, 0);
      harness.write(put('a'));
      await harness.drain();
      harness.watch(allKeysFilter, 1);
      for (const name of ['b', 'c']) {
        harness.write(put(name));
        await harness.drain();
        await harness.drain();
      }
      assert.deepEqual([first.received, harness.streams.size], [first.expected(), 1]);
    },
  },
  {
    title: 'a watch on a shared stream receives the same changes as a watch on a dedicated stream',
    async run() {
      await fc.assert(matchesServerFiltering, { seed: 1, numRuns: 100, endOnFailure: true });
    },
  },
  {
    title: 'a watch misses no changes when the callback of another watch pauses it',
    async run() {
      const harness = new Harness();
      harness.watch(allKeysFilter, 0, () => second.pause());
      const second = harness.watch(allKeysFilter, 0);
      await harness.drain();
      harness.write(put('a'));
      await harness.drain();
      assert.equal(second.received.length, 0);
      second.resume();
      await harness.drain();
      assert.equal(second.received.length, 1);
    },
  },
  {
    title:
      'a watch beyond the watch limit fails as overloaded, and ending a watch makes space for another',
    async run() {
      const harness = new Harness({ watchesMax: 1 });
      const first = harness.watch(allKeysFilter, 0);
      const second = harness.watch(allKeysFilter, 0);
      assert.equal(await until('the rejection', () => second.errors[0]), 'overloaded');
      harness.endSharedStream('refused');
      first.resume();
      assert.deepEqual([first.errors, harness.streams.size], [['refused'], 0]);
      harness.watch(allKeysFilter, 0);
      assert.equal(harness.streams.size, 1);
    },
  },
  {
    title: 'a watch fails as overloaded if it cannot start replaying past changes',
    async run() {
      const harness = new Harness({ catchUpStallMs: 1 });
      harness.write(put('a'));
      const first = harness.watch(allKeysFilter, 0);
      const second = harness.watch(allKeysFilter, 0);
      harness.advance([...harness.streams][0]);
      assert.equal(await until('the rejection', () => second.errors[0]), 'overloaded');
      assert.deepEqual(first.errors, []);
    },
  },
];
