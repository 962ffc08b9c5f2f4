import assert from 'node:assert/strict';
import type { StreamFilter } from '../../../src/common/journal-filter.ts';
import { wait } from '../../../src/common/platform/system.ts';
import { getOutcome } from '../../../src/simulation/clients/application.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import type { Case } from '../../fixtures/cases.ts';
import { inRegions, type Regions, setLagging, until } from '../regions/distant-client.ts';
import { type Reader, ReaderModel } from './reader-model.ts';

const streams = ['chat/a', 'chat/ab', 'chat/b', 'logs/1', 'logs/2', 'other'] as const;
const prefixes = ['chat/', 'chat/a', 'logs/'] as const;
const stepCount = 120;
/** Long enough for a tail to leave a silent server and catch up on another. */
const settleMs = 15_000;
/** A client gives this many watches a stream of their own. */
const dedicatedMax = 64;

/** Pages, scans and tails of a distant client, while entries are removed and servers fail. */
class Run {
  readonly #regions: Regions;
  readonly #random: Random;
  readonly #model: ReaderModel;
  readonly #stopping = new AbortController();
  readonly #tails = new Set<Reader>();
  readonly #reads: Promise<void>[] = [];
  readonly #failures: unknown[] = [];

  constructor(regions: Regions, seed: number) {
    this.#regions = regions;
    this.#random = new Random(seed);
    this.#model = new ReaderModel(regions.cluster.env);
  }

  async play(sharesTails: boolean): Promise<void> {
    const { signal } = this.#stopping;
    const { sdk, cluster } = this.#regions;
    for (let count = 0; sharesTails && count < dedicatedMax; count += 1)
      this.#reads.push(this.#drain(sdk.log.tail({ stream: 'idle', signal })));
    await wait(2000);
    for (let step = 0; step < stepCount && this.#failures.length === 0; step += 1) {
      if (this.#random.chance(0.08)) this.#injectFault();
      if (this.#random.chance(0.6)) this.#startReader();
      await this.#write().catch(getOutcome);
      await wait(this.#random.pick([0, 0, 20, 300] as const));
    }
    setLagging(this.#regions, false);
    await until('all servers', () => cluster.servers.every(({ process }) => process));
    await wait(settleMs);
    for (const tail of this.#tails)
      if (!this.#isSettled(tail)) assert.fail(`${tail.label} has neither caught up nor ended`);
    this.#stopping.abort();
    await Promise.all(this.#reads);
    if (this.#failures.length > 0) throw this.#failures[0];
  }

  #isSettled(tail: Reader): boolean {
    // A tail with `from` that has no entry yet may have connected after the deletion.
    const known = tail.tailedSeq === undefined ? 0 : (tail.seqs[0] ?? tail.after ?? 0);
    if (known > 0 && this.#model.isDeleted(tail.filter.stream, known)) return false;
    return tail.seqs.length === this.#model.listExpected(tail).length;
  }

  #write(): Promise<unknown> {
    const [random, { home, homeClient }] = [this.#random, this.#regions];
    const { lastSeq } = this.#model.journal;
    const before = Math.max(1, lastSeq + 1 - random.below(12));
    const stream = random.pick(streams);
    if (lastSeq < 5 || random.chance(0.75))
      return home.log.append([{}, {}].slice(random.below(2)), random.chance(0.1) ? {} : { stream });
    if (random.chance(0.15)) {
      const maxAgeMs = random.pick([undefined, 1000] as const);
      const success = [{ op: 'journal.setRule', prefix: 'logs/', maxAgeMs }] as const;
      return homeClient.transact({ compare: [], success, failure: [] }, { timeoutMs: 10_000 });
    }
    const prefix = random.pick(prefixes);
    return home.log.trim({
      ...random.pick([{ stream }, { stream }, { stream, before }, { prefix, before }, { before }]),
      confirm: true,
    });
  }

  #injectFault(): void {
    const { servers } = this.#regions.cluster;
    if (this.#random.chance(0.4)) {
      setLagging(this.#regions, true);
      void wait(1500).then(() => setLagging(this.#regions, false));
    } else if (servers.every(({ process }) => process)) {
      const server = servers.find(({ isLeader }) => isLeader === this.#random.chance(0.5));
      server?.crash(true);
      void wait(2500).then(() => server?.start());
    }
  }

  #startReader(): void {
    const random = this.#random;
    const { lastSeq, streams: records } = this.#model.journal;
    const stream = random.pick(streams);
    const filter = random.pick<StreamFilter>([
      {},
      { prefix: random.pick(prefixes) },
      { stream },
      { stream },
    ]);
    const record = records.find(({ name }) => name === stream);
    const after = filter.stream && random.chance(0.6) ? record?.last : undefined;
    const from = after === undefined ? Math.max(1, lastSeq + 1 - random.below(10)) : after + 1;
    const kind = random.pick(['tail', 'tail', 'scan', 'pages'] as const);
    const options = { ...filter, ...(after === undefined ? { from } : { after }) };
    const label = `the ${kind} ${JSON.stringify(options)}`;
    const tailedSeq = kind === 'tail' && filter.stream ? (record?.last ?? 0) : undefined;
    const reader: Reader = { label, filter, from, after, tailedSeq, seqs: [] };
    if (kind === 'tail') this.#tails.add(reader);
    const read = async (): Promise<void> => {
      for await (const { seq } of this.#open(kind, options)) {
        reader.seqs.push(seq);
        this.#model.assertNoGap(reader);
        if (kind !== 'tail') await wait(100);
      }
      const expected = this.#model.listExpected(reader).filter(seq => seq <= lastSeq);
      assert.ok(reader.seqs.length >= expected.length, `${label} ended early`);
    };
    const judge = (error: Error & { code?: string }): void => {
      this.#tails.delete(reader);
      if (error.code === 'forgotten') this.#model.assertMayFail(reader, error.message);
      else getOutcome(error);
    };
    this.#reads.push(
      read()
        .catch(judge)
        .catch(error => void this.#failures.push(error)),
    );
  }

  async *#open(kind: 'tail' | 'scan' | 'pages', start: object): AsyncGenerator<{ seq: number }> {
    const { log } = this.#regions.sdk;
    const options = { ...start, signal: this.#stopping.signal };
    if (kind === 'tail') return yield* log.tail(options);
    if (kind === 'scan') return yield* log.scan({ ...options, pageSize: 2 });
    for (let position = {}; ;) {
      const { entries, next } = await log.read({ ...options, ...position, limit: 2 });
      yield* entries;
      if (next === undefined) return;
      position = 'after' in start ? { after: next - 1 } : { from: next };
    }
  }

  async #drain(entries: AsyncIterable<unknown>): Promise<void> {
    try {
      for await (const _ of entries) assert.fail('an idle tail got an entry');
    } catch (error) {
      if (!this.#stopping.signal.aborted) this.#failures.push(error);
    }
  }
}

/** Even seeds have shared tails, and every third an age limit on the whole journal. */
const createReaderSeed = (seed: number): Case =>
  inRegions(
    `each reader of seed ${seed} gets the model's entries, or fails for a loss of its own`,
    {
      seed,
      prepare({ servers }) {
        for (const server of seed % 3 === 0 ? servers : [])
          server.journalLimits = { maxBytes: undefined, maxAgeMs: 4000 };
      },
    },
    async regions => {
      for (const server of regions.cluster.servers)
        server.setWallClock(1e12 - (server.process ?? assert.fail()).host.host.wallNow());
      await wait(8000);
      await new Run(regions, seed).play(seed % 2 === 0);
    },
  );

const seedCount = Number(process.env['READER_SEEDS'] ?? 6);
export const readerSeeds = Array.from({ length: seedCount }, (_, at) => createReaderSeed(at + 1));
