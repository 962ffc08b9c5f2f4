import assert from 'node:assert/strict';
import { nextTurn, replaceSystem } from '../../../src/common/platform/system.ts';
import { type BatchRange, ReadAhead } from '../../../src/sdk/client/consumers/read-ahead.ts';
import type { LogPage } from '../../../src/sdk/client/journal/journal-entries.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import type { Case } from '../../fixtures/cases.ts';

/** A journal in which a consumer's filter matches the entries `seqs`. */
class Journal {
  seqs: number[] = [];
  last = 0;
  epoch = 0;
  nowMs = 0;
  /** Stands for the size limit of a page. */
  pageMaxEntries = Number.POSITIVE_INFINITY;
  failsNextRead = false;
  readonly reads: { readonly count: number; readonly signal: AbortSignal }[] = [];
  readonly reader = new ReadAhead<number>(async (range, signal) => {
    const page = this.read(range);
    this.reads.push({ count: page.entries.length, signal });
    if (!this.failsNextRead || range.history === undefined) return page;
    this.failsNextRead = false;
    throw new Error('no leader');
  });

  append(count: number, matches = (): boolean => true): void {
    for (const end = this.last + count; this.last < end; ) {
      this.last += 1;
      if (matches()) this.seqs.push(this.last);
    }
  }

  trim(isTrimmed: (seq: number) => boolean): void {
    this.seqs = this.seqs.filter(seq => !isTrimmed(seq));
    this.epoch += 1;
  }

  read({ from = 1, limit }: BatchRange): LogPage<number> {
    const count = Math.min(limit, this.pageMaxEntries);
    const seqs = this.seqs.filter(seq => seq >= from).slice(0, count);
    const end = seqs[count - 1] ?? this.last;
    const next = end < this.last ? end + 1 : undefined;
    return {
      entries: seqs.map(seq => ({ seq, data: seq, time: '' })),
      next,
      last: this.last,
      history: '0',
    };
  }

  /** Commits, calls `afterCommit`, and reads a batch, which must equal that of a single read. */
  async step(from: number, limit: number, afterCommit?: () => unknown): Promise<number> {
    const restore = replaceSystem({ now: () => this.nowMs });
    try {
      this.reader.confirm(String(this.epoch));
      await afterCommit?.();
      const range = { from, limit, history: undefined };
      const { entries, next, last } = await this.reader.read(range, new AbortController().signal);
      const expected = this.read(range);
      assert.deepEqual([entries, next], [expected.entries, expected.next]);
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
  const append = (count: number): void => journal.append(count, () => random.chance(0.7));
  const trim = (): void => journal.trim(() => random.chance(0.1));
  append(500);
  journal.pageMaxEntries = random.pick([3, 25, 1000] as const);
  let [from, limit] = [1, 10];
  for (let step = 0; step < 400; step += 1) {
    if (random.chance(0.1)) append(random.pick([1, 20, 200] as const));
    if (random.chance(0.03)) trim();
    if (random.chance(0.02)) from = 1 + random.below(journal.last);
    if (random.chance(0.02)) limit = random.pick([1, 5, 10] as const);
    journal.failsNextRead ||= random.chance(0.02);
    const trimAfterWait = (): Promise<void> => nextTurn().then(trim);
    const trimWhileBlocking = (): void => {
      journal.nowMs += 50;
      trim();
    };
    const afterCommit = random.chance(0.04)
      ? random.pick([trimAfterWait, trimWhileBlocking] as const)
      : undefined;
    from = await journal.step(from, limit, afterCommit);
  }
}

const countReadEntries = ({ reads }: Journal): number =>
  reads.reduce((sum, { count }) => sum + count, 0);

export const readAheadCases: readonly Case[] = [
  {
    title:
      'batches that are read ahead equal single reads, through appends, trims, moves and failures',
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
        assert.ok(countReadEntries(journal) - handledCount <= 2000);
        handledCount += 100;
      });
      assert.ok(journal.reads.length < 30, `${journal.reads.length} reads`);
    },
  },
  {
    title: 'a consumer reads nothing twice if the journal is trimmed after each batch',
    async run() {
      const journal = new Journal();
      journal.append(2000);
      await journal.catchUp(100, () => journal.trim(() => false));
      assert.equal(countReadEntries(journal), 2000);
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
