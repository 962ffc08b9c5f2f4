import assert from 'node:assert/strict';
import { setImmediate as settle } from 'node:timers/promises';
import { WatchMultiplexer } from '../../../src/client/watch/watch-multiplexer.ts';
import type { WatchStreamSpec } from '../../../src/client/watch/watch-stream.ts';
import { matchesFilter, type StreamFilter } from '../../../src/common/journal-filter.ts';
import { admitsStream } from '../../../src/common/stream-bitmap.ts';
import type { WatchChange } from '../../../src/machines/runtime/registry.ts';
import type { Case } from '../../fixtures/cases.ts';

type Entry = WatchChange<'journal.select'>;

const unwantedRepliesMax = 3;

/** A multiplexer over a journal whose streams leave out all that they may. */
class Harness {
  /** The number of entries that the streams have carried. */
  sentCount = 0;
  readonly #entries: Entry[] = [];
  readonly #cursors = new Map<WatchStreamSpec<'journal.select'>, number>();
  readonly multiplexer = new WatchMultiplexer(
    anySpec => {
      const spec = anySpec as unknown as WatchStreamSpec<'journal.select'>;
      this.#cursors.set(spec, spec.after ?? this.#entries.length);
      return { close: () => this.#cursors.delete(spec), pause: assert.fail, resume: assert.fail };
    },
    { dedicatedMax: 0, unwantedRepliesMax },
  );

  async tail({ stream, prefix }: StreamFilter, after = this.#entries.length): Promise<number[]> {
    const seqs: number[] = [];
    this.multiplexer.open({
      machine: 'journal.select',
      filter: { stream, prefix, sinceMs: undefined, history: '0' },
      after,
      onChanges: changes => seqs.push(...changes.map(({ seq }) => seq)),
      onEnd: assert.fail,
    });
    await this.#deliver();
    return seqs;
  }

  async append(stream: string, count = 1): Promise<void> {
    for (let done = 0; done < count; done += 1) {
      const seq = this.#entries.length + 1;
      this.#entries.push({ seq, stream, wallMs: 0, data: new Uint8Array() } as Entry);
      await this.#deliver();
    }
  }

  async #deliver(): Promise<void> {
    await settle();
    for (const [spec, cursor] of this.#cursors) {
      const bitmap = spec.reader?.streamBitmap;
      const entries = this.#entries
        .slice(cursor)
        .filter(entry => matchesFilter(spec.filter, entry))
        .filter(({ stream = '' }) => bitmap === undefined || admitsStream(bitmap, stream));
      this.sentCount += entries.length;
      this.#cursors.set(spec, this.#entries.length);
      spec.onChanges(entries, this.#entries.length);
    }
  }
}

export const narrowingCases: readonly Case[] = [
  {
    title: 'a shared stream stops carrying unwanted entries, and a later tail still gets them',
    async run() {
      const harness = new Harness();
      const first = await harness.tail({ stream: 'a' });
      await harness.append('b', 6);
      assert.equal(harness.sentCount, unwantedRepliesMax);
      await harness.append('a');
      const late = await harness.tail({ stream: 'b' }, 1);
      await harness.append('b');
      await harness.append('a');
      harness.multiplexer.close();
      assert.deepEqual(first, [7, 9]);
      assert.deepEqual(late, [2, 3, 4, 5, 6, 8]);
    },
  },
  {
    title: 'a tail of a prefix widens a shared stream, and keeps it wide',
    async run() {
      const harness = new Harness();
      await harness.tail({ stream: 'a' });
      await harness.append('b', 6);
      const wide = await harness.tail({ prefix: 'c/' });
      await harness.append('c/1');
      await harness.append('b', 6);
      await harness.append('c/2');
      harness.multiplexer.close();
      assert.deepEqual(wide, [7, 14]);
    },
  },
];
