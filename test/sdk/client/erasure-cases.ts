import assert from 'node:assert/strict';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { matchesStream, type StreamFilter } from '../../../src/common/journal-filter.ts';
import { getJournalState } from '../../../src/host/journal/journal-reader.ts';
import { marksMax } from '../../../src/machines/journal/deletion-marks.ts';
import { findLoss } from '../../../src/machines/journal/losses.ts';
import { captureState } from '../../../src/machines/runtime/encoding/snapshot-records.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import type { Case } from '../../fixtures/cases.ts';
import { createServer, deleteStream, open, put } from '../../host/core/stream-cases.ts';
import { JournalFixture } from '../../host/journal/journal-fixture.ts';
import { connectToFixture } from './journal-server.ts';

const isStopped = (server: JournalFixture, filter: StreamFilter, from = 1): boolean =>
  findLoss(getJournalState(server.state), { ...filter, from }, 1) !== undefined;

const holdsText = (server: JournalFixture, text: string): boolean =>
  [...captureState(server.state)].some(record => Buffer.from(record).includes(text));

const names = ['c', 'c/1', 'c/17', 'c/170', 'c/17/a', 'c/17/b', 'c/18/a', 'c-1', 'ö/😀/1'] as const;
const filters: readonly StreamFilter[] = names.flatMap(name => [
  { stream: name },
  { prefix: `${name}/` },
]);

/** Appends, deletes and erases at random, and compares every reader with the deleted entries. */
async function runErasures(seed: number): Promise<void> {
  const [server, random] = [await createServer(), new Random(seed)];
  const deleted: { readonly stream: string; readonly last: number }[] = [];
  for (let step = 0; step < 40; step += 1) {
    const stream = random.pick(names);
    const last = getJournalState(server.state).streams.get(stream)?.last;
    if (random.chance(0.3)) server.erase();
    else if (last === undefined || random.chance(0.3)) server.run(put(stream));
    else {
      server.run(deleteStream(stream));
      deleted.push({ stream, last });
    }
    const from = 1 + random.below(step);
    for (const filter of [...filters, { prefix: 'c/1' }, { prefix: 'c-' }]) {
      const lacks = deleted.some(mark => mark.last >= from && matchesStream(filter, mark.stream));
      const label = `seed ${seed}, step ${step}: ${JSON.stringify(filter)} from ${from}`;
      if (lacks || filters.includes(filter))
        assert.equal(isStopped(server, filter, from), lacks, label);
    }
  }
}

export const erasureCases: readonly Case[] = [
  {
    title: 'erasing one customer after another stops no consumer or reader of other streams',
    async run() {
      const server = await createServer('orders/1', 'customers/17', 'customers/18', 'customers/19');
      server.run(open({ prefix: 'orders/', next: 1 }));
      for (const id of [17, 18]) {
        server.run(deleteStream(`customers/${id}`));
        for (let round = 0; round < 3; round += 1) server.erase();
      }
      server.run(put('customers/170'));
      await server.save();
      await server.restart();
      const client = connectToFixture(server);
      const read = async (filter: object) =>
        (await client.log.read({ ...filter, from: 1 })).entries.map(({ seq }) => seq);
      assert.deepEqual(await read({ stream: 'customers/19' }), [4]);
      assert.deepEqual(await read({ stream: 'customers/170' }), [5]);
      assert.deepEqual(await read({ prefix: 'customers/19' }), [4]);
      for (const filter of [{ stream: 'customers/17' }, { prefix: 'customers/' }, {}])
        await assert.rejects(read(filter), { code: 'forgotten' });
      const seqs: number[] = [];
      await client.log.consume('c', entries => void seqs.push(...entries.map(({ seq }) => seq)), {
        prefix: 'orders/',
        untilCaughtUp: true,
        onError: assert.ifError,
      });
      await client.close();
      assert.deepEqual(seqs, [1]);
    },
  },
  {
    title: 'a stream or a level fails after random erasures exactly if it lacks an entry',
    async run() {
      for (let seed = 1; seed <= 40; seed += 1) await runErasures(seed);
    },
  },
  ...[featureLevels.exactErasure - 1, featureLevels.exactErasure].map(level => ({
    title: `an erasure at level ${level} removes a name once no stream uses it, and keeps its loss`,
    async run() {
      const server = await JournalFixture.create();
      server.raiseLevel(undefined, level);
      server.run(put('a/1'), put('a/secret/first'), put('a/secret/second'));
      for (const name of ['first', 'second']) {
        server.run(deleteStream(`a/secret/${name}`));
        server.erase();
        assert.ok(!holdsText(server, `/${name}`));
      }
      assert.ok(!holdsText(server, 'secret'));
      assert.ok(isStopped(server, { stream: 'a/secret/first' }, 2));
      assert.ok(!isStopped(server, { stream: 'a/1' }));
    },
  })),
  {
    title: 'an erasure leaves no whole ID although the remaining ones share its start',
    async run() {
      const server = await createServer('c/170/a', 'c/17/a', 'c/18/a');
      server.run(deleteStream('c/17/a'), deleteStream('c/18/a'));
      server.erase();
      assert.deepEqual([holdsText(server, 'c/17/'), holdsText(server, 'c/18')], [false, false]);
    },
  },
  {
    title: 'the erasure of a trim from before the marks stops no other reader',
    async run() {
      const server = await JournalFixture.create();
      server.raiseLevel(undefined, featureLevels.deletionMarks - 1);
      server.run(put('orders/1'), put('secret'));
      server.run({ op: 'journal.trimStreams', name: 'secret', isPrefix: false, before: 3 });
      server.raiseLevel();
      server.erase();
      assert.ok(!holdsText(server, 'secret'));
      assert.ok(isStopped(server, { stream: 'secret' }));
      assert.ok(!isStopped(server, { prefix: 'orders/' }));
    },
  },
  {
    title: 'erased marks are bounded, hide no loss and spare other first characters',
    async run() {
      const server = await createServer('orders/1');
      const streams = ['x', ...Array.from({ length: 1.5 * marksMax }, (_, at) => `chat/${at}`)];
      for (const [at, stream] of streams.entries()) {
        server.run(put(stream), deleteStream(stream));
        if (at % 1000 === 0) server.erase();
      }
      assert.equal(getJournalState(server.state).erasedMarks.length, marksMax);
      for (const [at, stream] of streams.entries())
        assert.ok(isStopped(server, { stream }, 2 + at), stream);
      assert.ok(!isStopped(server, { prefix: 'orders/' }));
    },
  },
];
