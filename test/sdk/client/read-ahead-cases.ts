import assert from 'node:assert/strict';
import { nextTurn, replaceSystem } from '../../../src/common/platform/system.ts';
import { type PageRange, ReadAhead } from '../../../src/sdk/client/consumers/read-ahead.ts';
import {
  type AppendPage,
  decodeAppendPage,
} from '../../../src/sdk/client/consumers/whole-appends.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import type { Case } from '../../fixtures/cases.ts';

/** A journal in which a consumer's filter matches the entries of `appends`. */
class Journal {
  appends: number[][] = [];
  /** The consumer's option `limit`. */
  limit = 100;
  last = 0;
  epoch = 0;
  nowMs = 0;
  /** Stands for the size limit of a page. */
  pageMaxEntries = Number.POSITIVE_INFINITY;
  failsNextRead = false;
  readonly reads: { readonly count: number; readonly signal: AbortSignal }[] = [];
  readonly reader = new ReadAhead<number>({
    readPage: async (range, signal) => {
      const page = this.read(range);
      this.reads.push({ count: page.entries.length, signal });
      if (!this.failsNextRead || range.history === undefined) return page;
      this.failsNextRead = false;
      throw new Error('no leader');
    },
    continuesAppend: async seq => this.#continuesAppend(seq),
  });

  #continuesAppend(seq: number): boolean {
    return this.appends.some(seqs => seqs.indexOf(seq) > 0);
  }

  append(count: number, matches = (): boolean => true, pickLength = (): number => 1): void {
    for (const end = this.last + count; this.last < end;) {
      const seqs = Array.from({ length: pickLength() }, () => ++this.last);
      if (matches()) this.appends.push(seqs);
    }
  }

  trim(isTrimmed: () => boolean): void {
    this.appends = this.appends.filter(() => !isTrimmed());
    this.epoch += 1;
  }

  *#listAppends(from: number): Generator<number[]> {
    for (const seqs of this.appends)
      if (Number(seqs.at(-1)) >= from) yield seqs.filter(seq => seq >= from);
  }

  read({ from = 1, limit }: PageRange): AppendPage<number> {
    const entries = [];
    let [count, next] = [0, null as number | null];
    for (const seqs of this.#listAppends(from)) {
      const data = seqs.slice(0, limit - count);
      entries.push({ seq: Number(data[0]), count: data.length, data, time: '', term: 1 });
      count += data.length;
      if (count < Math.min(limit, this.pageMaxEntries)) continue;
      next = Number(data.at(-1)) < this.last ? Number(data.at(-1)) + 1 : null;
      break;
    }
    const body = { entries, next, last: this.last, first_kept: 1, history: '0' };
    return decodeAppendPage(body, limit);
  }

  /** Returns the whole appends that fit into `size`, or the first one, or a part of an oversized or split one. */
  #expectBatch(from: number, size: number): number[] {
    const [first = [], ...rest] = this.#listAppends(from);
    const isRest = first.length > size && this.#continuesAppend(from);
    if (first.length > this.limit || isRest) return first.slice(0, size);
    for (const seqs of rest) {
      if (first.length + seqs.length > size || first.length >= this.pageMaxEntries) break;
      first.push(...seqs);
    }
    return first;
  }

  /** Commits, calls `afterCommit`, and reads a batch, which must be the expected one. */
  async step(from: number, size: number, afterCommit?: () => unknown): Promise<number> {
    const restore = replaceSystem({ now: () => this.nowMs });
    try {
      this.reader.confirm(String(this.epoch));
      await afterCommit?.();
      const range = { from, size, limit: this.limit, history: undefined };
      const { entries, next, last } = await this.reader.read(range, new AbortController().signal);
      assert.deepEqual(
        entries.map(({ seq }) => seq),
        this.#expectBatch(from, size),
      );
      const [following] = this.#listAppends(
        entries.length === 0 ? from : Number(entries.at(-1)?.seq) + 1,
      );
      assert.ok(
        following === undefined || Number(next) <= Number(following[0]),
        'an entry is skipped',
      );
      return next ?? last + 1;
    } finally {
      restore();
    }
  }

  async catchUp(limit: number, beforeCommit?: () => void): Promise<void> {
    for (let from = 1; from <= this.last; from = await this.step(from, limit)) beforeCommit?.();
  }
}

async function compareWithSingleReads(seed: number): Promise<void> {
  const [random, journal] = [new Random(seed), new Journal()];
  const append = (count: number): void =>
    journal.append(
      count,
      () => random.chance(0.7),
      () => random.pick([1, 1, 1, 3, 10, 11, 27] as const),
    );
  const trim = (): void => journal.trim(() => random.chance(0.1));
  journal.limit = 10;
  append(500);
  journal.pageMaxEntries = random.pick([3, 25, 1000] as const);
  let [from, size] = [1, 10];
  for (let step = 0; step < 400; step += 1) {
    if (random.chance(0.1)) append(random.pick([1, 20, 200] as const));
    if (random.chance(0.03)) trim();
    if (random.chance(0.02)) from = 1 + random.below(journal.last);
    if (random.chance(0.02)) size = random.pick([1, 5, 10] as const);
    journal.failsNextRead ||= random.chance(0.02);
    const trimAfterWait = (): Promise<void> => nextTurn().then(trim);
    const trimWhileBlocking = (): void => {
      journal.nowMs += 50;
      trim();
    };
    const afterCommit = random.chance(0.04)
      ? random.pick([trimAfterWait, trimWhileBlocking] as const)
      : undefined;
    from = await journal.step(from, size, afterCommit);
  }
}

const countReadEntries = ({ reads }: Journal): number =>
  reads.reduce((sum, { count }) => sum + count, 0);

export const readAheadCases: readonly Case[] = [
  {
    title:
      'batches have whole appends, also if they are read ahead, through appends, trims, moves and failures',
    async run() {
      for (let seed = 1; seed <= 20; seed += 1) await compareWithSingleReads(seed);
    },
  },
  {
    title: 'a consumer that is behind reads large pages, and at most two of them ahead',
    async run() {
      const journal = new Journal();
      journal.append(20_000);
      let handledCount = 0;
      await journal.catchUp(100, () => {
        assert.ok(countReadEntries(journal) - handledCount <= 2030);
        handledCount += 100;
      });
      assert.ok(journal.reads.length < 30, `${journal.reads.length} reads`);
    },
  },
  {
    title: 'a consumer reads no batch twice if the journal is trimmed after each batch',
    async run() {
      const journal = new Journal();
      journal.append(2000);
      await journal.catchUp(100, () => journal.trim(() => false));
      // Each read but the last looks at one more entry.
      assert.equal(countReadEntries(journal), 2019);
    },
  },
  {
    title: 'a stop cancels the page that is being read ahead',
    async run() {
      const journal = new Journal();
      journal.append(2000);
      await journal.step(await journal.step(1, 100), 100);
      journal.reader.stop();
      assert.deepEqual(
        journal.reads.map(({ signal }) => signal.aborted),
        [false, false, true],
      );
    },
  },
];
