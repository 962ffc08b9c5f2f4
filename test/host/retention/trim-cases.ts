import assert from 'node:assert/strict';
import { MinimumSearch } from '../../../src/common/collections/btree-minimum.ts';
import { PersistentMap } from '../../../src/common/collections/persistent-map.ts';
import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import { isFiltered } from '../../../src/common/journal-filter.ts';
import { isHole } from '../../../src/formats/journal-batch.ts';
import { findGap } from '../../../src/formats/journal-gap.ts';
import { getJournalState, readBatches } from '../../../src/host/journal/journal-reader.ts';
import { findAgeLimit } from '../../../src/host/retention/journal-limits.ts';
import { planTrim } from '../../../src/host/retention/trim-plan.ts';
import { toNameRange } from '../../../src/machines/journal/streams.ts';
import { listedTrimsMax } from '../../../src/machines/journal/trims.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import type { ModelJournalEntry } from '../../../src/simulation/models/journal-data.ts';
import { randomJournalFilter } from '../../../src/simulation/models/journal-generators.ts';
import { isTrimmed, selectModelEntries } from '../../../src/simulation/models/journal-model.ts';
import { judgeTruncation } from '../../../src/simulation/models/lost-starts.ts';
import type { Case } from '../../fixtures/cases.ts';
import { floorAt } from '../../storage/archive/floors.ts';
import { createServer, open, put, read, readSeqs } from '../core/stream-cases.ts';
import type { JournalFixture } from '../journal/journal-fixture.ts';
import { createPurger, purge, readDisk } from './purging.ts';

const getJournalOf = (server: JournalFixture) => getJournalState(server.state);
const trimOf = (name: string, before: number, isPrefix = false) =>
  ({ op: 'journal.trimStreams', name, isPrefix, before }) as const;
const dates = { require: () => assert.fail() };
const plan = (server: JournalFixture, request: object) =>
  planTrim(server.sources, dates, request as never);

/** Random appends, trims, purges and restarts, compared with a list of entries. */
class TrimScenario {
  readonly #server: JournalFixture;
  readonly #random: Random;
  #entries: ModelJournalEntry[] = [];
  readonly #trimmed: ModelJournalEntry[] = [];
  /** The trimmed entries of the streams that remain. */
  #lost: ModelJournalEntry[] = [];

  constructor(server: JournalFixture, seed: number) {
    [this.#server, this.#random] = [server, new Random(seed)];
  }

  async step() {
    const [server, random] = [this.#server, this.#random];
    if (random.chance(0.7))
      this.#append(random.pick([undefined, 'a', 'a/1', 'a/10', 'a/2', 'a\uffff', 'b']));
    else
      await random.pick<() => unknown>([
        () => this.#trim(random.pick(['a', 'a/1', 'a/', 'b']), false),
        () => this.#trim(random.pick(['a', 'a/', 'a/1', 'a\uffff', 'c']), true),
        () => this.#purge(),
        () => server.compactAfterSnapshot(),
        () => server.restart(),
      ])();
    await this.#checkRead();
  }

  #append(stream: string | undefined) {
    const first = getJournalOf(this.#server).lastSeq + 1;
    const entries = Array.from({ length: 1 + this.#random.below(3) }, (_, at) => ({
      seq: first + at,
      wallMs: 1,
      stream,
      text: `{"n":${first + at}}`,
    }));
    const after = this.#entries.findLast(entry => entry.stream === stream)?.seq ?? 0;
    const data = Buffer.from(`[${entries.map(({ text }) => text)}]`);
    assert.equal(this.#server.run(put(stream, { count: entries.length, data, after })), undefined);
    this.#entries.push(...entries);
  }

  async #trim(name: string, isPrefix: boolean) {
    const before = Math.max(1, getJournalOf(this.#server).lastSeq + 1 - this.#random.below(15));
    const trim = trimOf(name, before, isPrefix);
    const trimmed = this.#entries.filter(entry => isTrimmed([trim], entry));
    const { entryCount } = await plan(this.#server, {
      [isPrefix ? 'prefix' : 'stream']: name,
      before,
    });
    assert.equal(entryCount, trimmed.length);
    this.#server.run(trim);
    this.#trimmed.push(...trimmed);
    this.#entries = this.#entries.filter(entry => !trimmed.includes(entry));
    this.#lost = [...this.#lost, ...trimmed].filter(({ stream }) =>
      this.#entries.some(entry => entry.stream === stream),
    );
  }

  async #purge() {
    await purge(this.#server);
    assert.ok(
      this.#trimmed.every(({ seq }) => seq <= this.#server.archive.lastSeq),
      'the log was purged',
    );
    const files = readDisk(this.#server);
    assert.deepEqual(
      this.#trimmed.filter(({ text }) => files.includes(text)),
      [],
    );
  }

  async #checkRead() {
    const [random, { lastSeq }] = [this.#random, getJournalOf(this.#server)];
    const { stream, prefix } = randomJournalFilter(random, 1);
    const request = {
      stream,
      prefix,
      from: 1 + random.below(lastSeq + 1),
      limit: 1 + random.below(20),
      isDescending: random.chance(0.3),
    };
    const page = await read(this.#server, request);
    assert.deepEqual(
      page.entries
        .filter(entry => !isHole(entry))
        .map(({ seq, data }) => [seq, `${Buffer.from(data)}`]),
      selectModelEntries(this.#entries, request)
        .slice(0, request.limit)
        .map(({ seq, text }) => [seq, text]),
    );
    const { must, may } = judgeTruncation(this.#lost, request, page);
    assert.ok(page.isTruncated ? may : !must);
    if (isFiltered(request) || request.isDescending) return;
    // Clients make this check.
    const answer = { ...page, lastSeq, history: undefined, restored: undefined };
    assert.equal(findGap(answer, request.from), undefined);
  }
}

async function createDatedServer(...hours: number[]) {
  const server = await createServer();
  for (const hour of hours) {
    server.wallMs = hour * 3_600_000;
    server.run(put('a'));
    await server.save();
  }
  const findLimit = (hour: number) =>
    findAgeLimit(
      server.sources,
      { nowMs: hour * 3_600_000, throughSeq: hours.length },
      30 * 3_600_000,
    );
  return { server, findLimit };
}

export const trimCases: readonly Case[] = [
  {
    title: 'trims hide exactly their entries, and purges remove those from every file',
    async run() {
      for (let seed = 1; seed <= 25; seed += 1) {
        const scenario = new TrimScenario(await createServer(), seed);
        for (let step = 0; step < 120; step += 1) await scenario.step();
      }
    },
  },
  {
    title: 'a purge rewrites only the files of its stream, and is not repeated after a restart',
    async run() {
      const server = await createServer('secret', 'a');
      await server.save();
      server.run(put('a'));
      await server.save();
      const [, untouched] = server.archive.files;
      server.run(trimOf('secret', 4));
      await purge(server);
      assert.equal(server.archive.files[1], untouched);
      assert.ok(!readDisk(server).includes('secret'));
      await server.restart();
      assert.ok(!createPurger(server).hasWork);
    },
  },
  {
    title:
      'a purge stays pending, without further snapshots, while its stream is in a corrupt file',
    async run() {
      const server = await createServer('secret');
      await server.save();
      server.run(put('a'));
      await server.save();
      const [file = assert.fail()] = server.archive.files;
      await (await server.disk.openLogFile(file.path)).write(Buffer.alloc(32, 1), 0);
      await assert.rejects(server.archive.readFile(file).next());
      server.run(trimOf('a', 3));
      await purge(server);

      server.run(trimOf('secret', 2));
      const purger = createPurger(server);
      const onStep = () => Promise.resolve();
      for (const purgeLog of [() => server.save(), () => assert.fail()])
        await assert.rejects(purger.purge({ purgeLog, onStep }), /corrupt archive file/);
      assert.ok(purger.hasWork);
      server.archive.expireBefore(floorAt(2));
      await server.archive.drop();
      await purger.purge({ purgeLog: onStep, onStep });
      assert.ok(!purger.hasWork);
    },
  },
  {
    title: 'a crash between a rewrite and the removal of any original file loses no entry',
    async run() {
      for (const survivors of [[0, 1], [0], [1]]) {
        const server = await createServer('a');
        await server.save();
        server.run(put('secret'), put('a'), trimOf('secret', 3));
        await server.save();
        const originals = server.archive.files
          .filter((_, at) => survivors.includes(at))
          .map(({ path }) => [path, Buffer.from(server.disk.content(path))] as const);
        await purge(server);
        for (const [path, bytes] of originals)
          await (await server.disk.openLogFile(path)).write(bytes, 0);
        await server.restart();
        assert.deepEqual(
          [await readSeqs(server, { prefix: '' }), server.archiveFiles.length],
          [[1, 3], 1],
        );
        assert.ok(!readDisk(server).includes('secret'));
      }
    },
  },
  {
    title: 'a server that has missed more trims than the state lists searches all its files',
    async run() {
      const server = await createServer('secret');
      await server.save();
      const bytes = getJournalOf(server).streams.weigh(supportedFeatureLevel);
      server.run(
        trimOf('secret', 2),
        put('a', { data: Buffer.from(`[{"a":"${'x'.repeat(2 ** 20)}"}]`) }),
      );
      await server.save();
      for (let seq = 3; seq < listedTrimsMax + 3; seq += 1)
        server.run(put(`s${seq}`), trimOf(`s${seq}`, seq + 1));
      await purge(server);
      assert.ok(!readDisk(server).includes('secret'));
      assert.ok(
        getJournalOf(server).streams.weigh(supportedFeatureLevel) <= bytes &&
          getJournalOf(server).floors.size === 0,
      );
      assert.ok(server.archive.sizeBytes < 2 ** 20 + 500, 'adjacent holes are joined');
    },
  },
  {
    title: 'a backup that began before a trim gets all its entries',
    async run() {
      const server = await createServer('a');
      const [journal, release] = [getJournalOf(server), server.archive.hold(1)];
      server.run(trimOf('a', 2));
      await server.compactAfterSnapshot();
      await assert.rejects(purge(server), /a backup or a peer is reading/);
      for await (const { stream } of readBatches(server.sources, 1, 1, { journal }))
        assert.equal(stream, 'a');
      release();
      await purge(server);
    },
  },
  {
    title: 'only a dropped entry that passes its filter overtakes a consumer',
    async run() {
      const server = await createServer('quiet', 'logs', 'logs', 'quiet', 'logs');
      server.run(open({ stream: 'quiet', next: 2 }), open({ name: 'late', prefix: 'l', next: 2 }));
      const trim = async (before: number) => {
        const { consumers, quietRanges: ranges } = await plan(server, { before });
        server.run({ op: 'journal.markQuiet', ranges }, { op: 'journal.trim', before });
        return [consumers, (await read(server, { stream: 'quiet', from: 2 })).firstKept];
      };
      assert.deepEqual(await trim(3), [['late'], 2]);
      assert.deepEqual(await trim(4), [['late'], 2]);
      assert.equal((await read(server, { stream: 'quiet', from: 1 })).firstKept, 4);
      assert.equal((await read(server, { prefix: 'l', from: 2 })).firstKept, 4);
      assert.deepEqual(await trim(5), [['c'], 5]);
      assert.deepEqual(await trim(6), [['late'], 6]);
    },
  },
  {
    title: 'an entry from the future delays no expiry, and one from the past hastens none',
    async run() {
      const { findLimit } = await createDatedServer(9000, 100, 120, 1, 140);
      assert.deepEqual(
        [await findLimit(125), await findLimit(140), await findLimit(160)],
        [1, 3, 5],
      );
    },
  },
  {
    title: 'a lost file does not stop later entries from expiring',
    async run() {
      const { server, findLimit } = await createDatedServer(100, 110, 120);
      server.disk.remove(server.archive.files[1]?.path ?? '');
      await server.restart();
      assert.deepEqual([await findLimit(145), await findLimit(150)], [2, 4]);
    },
  },
  {
    title:
      'redated ranges stay few, and keep covering every entry with a time that is not too early',
    async run() {
      const server = await createServer();
      for (let seq = 1; seq <= 1000; seq += 1)
        server.run({ op: 'journal.redate', first: seq, last: seq, wallMs: seq });
      const { redated } = getJournalOf(server);
      assert.equal(redated.length, 256);
      for (const [at, { first, last, wallMs }] of redated.entries())
        assert.ok(
          first === (redated[at - 1]?.last ?? 0) + 1 && wallMs === last && last - first < 10,
        );
    },
  },
  {
    title: 'a rule cannot promise more than the rule of a shorter prefix allows',
    async run() {
      const server = await createServer();
      const set = (prefix: string, maxAgeMs: number) =>
        server.run({ op: 'journal.setRule', prefix, maxAgeMs });
      assert.deepEqual(
        [set('logs/', 7), set('logs/debug/', 2), set('logs/audit/', 9), set('logs/', 1)],
        [undefined, undefined, 'ruleConflict logs/', 'ruleConflict logs/debug/'],
      );
    },
  },
  {
    title: 'a search for ended streams visits only them and the streams that have changed',
    run() {
      let visitCount = 0;
      const search = new MinimumSearch<{ last: number }>(({ last }) => {
        visitCount += 1;
        return last;
      });
      const rows = Array.from(
        { length: 10_000 },
        (_, at) => [`${10_000 + at}`, { last: (at * 7919) % 10_000 }] as const,
      );
      const map = PersistentMap.fromSorted(rows);
      const find = (source: typeof map, prefix: string, limit: number) =>
        [...source.keysBelow(search, toNameRange({ prefix }), limit)].flat();
      for (const prefix of ['123', '15', ''])
        assert.deepEqual(
          find(map, prefix, 500),
          rows
            .filter(([key, { last }]) => key.startsWith(prefix) && last < 500)
            .map(([key]) => key),
        );
      visitCount = 0;
      assert.deepEqual(find(map.with('15000', { last: 0 }), '', 1), ['10000', '15000']);
      assert.ok(visitCount <= 64);
    },
  },
];
