import assert from 'node:assert/strict';
import { getJournalState } from '../../../src/host/journal/journal-reader.ts';
import { marksMax } from '../../../src/machines/journal/deletion-marks.ts';
import { findLoss } from '../../../src/machines/journal/losses.ts';
import type { Client } from '../../../src/sdk/client/client.ts';
import type { Case } from '../../fixtures/cases.ts';
import { JournalFixture } from '../../host/journal/journal-fixture.ts';
import { erasureCases } from './erasure-cases.ts';
import { connectToFixture } from './journal-server.ts';
import { selectionCases } from './selection-cases.ts';

type Log = Client['log'];
const forgotten = { code: 'forgotten' };

function append(server: JournalFixture, ...streams: string[]): void {
  for (const stream of streams) {
    const batchId = `batch ${getJournalState(server.state).lastSeq}`;
    const batch = { batchId, count: 1, data: Buffer.from('[{}]'), stream, after: undefined };
    assert.equal(
      server.run({ op: 'journal.appendToStream', history: undefined, ...batch }),
      undefined,
    );
  }
}

function trim(server: JournalFixture, name: string, before?: number): void {
  const end = before ?? getJournalState(server.state).lastSeq + 1;
  const target = { name, isPrefix: name.endsWith('/'), before: end };
  assert.equal(server.run({ op: 'journal.trimStreams', ...target }), undefined);
}

async function scan(log: Log, options: object, afterFirst = (): void => undefined) {
  const seqs: number[] = [];
  for await (const { seq } of log.scan({ ...options, pageSize: 1 }))
    if (seqs.push(seq) === 1) afterFirst();
  return seqs;
}

/** The streams `a/1`, `a/2` and `b` have the entries 1 and 4, 2 and 5, and 3 and 6. */
const withStreams = (
  title: string,
  run: (server: JournalFixture, log: Log) => Promise<void>,
): Case => ({
  title,
  async run() {
    const server = await JournalFixture.create();
    server.raiseLevel();
    append(server, 'a/1', 'a/2', 'b', 'a/1', 'a/2', 'b');
    await run(server, connectToFixture(server).log);
  },
});

export const gapCases: readonly Case[] = [
  ...selectionCases,
  ...erasureCases,
  withStreams(
    'the error of a prefix names the stream, and advises no later position',
    async (server, log) => {
      trim(server, 'a/2', 3);
      await assert.rejects(scan(log, { prefix: 'a/' }), {
        message: /^the stream "a\/2" has lost its first entries[^;]*; pass "allowTruncated"[^"]*$/,
      });
      trim(server, 'a/2');
      await assert.rejects(scan(log, { prefix: 'a/', from: 1 }), {
        message: /entries of the stream "a\/2" before 6; pass "allowTruncated"\D*"asOf"\D*$/,
      });
    },
  ),
  ...[{}, { prefix: 'a/' }, { stream: 'a/1' }].flatMap(filter => [
    withStreams(
      `a scan of ${JSON.stringify(filter)} fails if its stream is deleted meanwhile`,
      (server, log) =>
        assert.rejects(
          scan(log, filter, () => trim(server, 'a/1')),
          forgotten,
        ),
    ),
    withStreams(
      `a scan of ${JSON.stringify(filter)} needs allowTruncated if a stream has lost its start`,
      async (server, log) => {
        trim(server, 'a/1', 2);
        await assert.rejects(scan(log, filter), forgotten);
        assert.ok((await scan(log, { ...filter, allowTruncated: true })).includes(4));
        assert.ok((await scan(log, { ...filter, from: 2 })).includes(4));
        assert.equal((await log.read(filter)).truncated, true);
      },
    ),
  ]),
  withStreams(
    'a scan passes earlier deletions, and later ones of other streams',
    async (server, log) => {
      trim(server, 'a/2');
      assert.deepEqual(await scan(log, {}), [1, 3, 4, 6]);
      assert.deepEqual(await scan(log, { prefix: 'a/' }, () => trim(server, 'b')), [1, 4]);
    },
  ),
  withStreams(
    'a page passes a deleted stream only with asOf or allowTruncated',
    async (server, log) => {
      trim(server, 'a/2');
      const { next: from, asOf, history } = await log.read({ limit: 1 });
      await assert.rejects(log.read({ from }), { ...forgotten, oldest: 6 });
      for (const options of [{ asOf, history }, { allowTruncated: true }])
        assert.equal((await log.read({ from, ...options })).entries.length, 3);
      assert.equal((await log.read({ from: 6 })).entries.length, 1);
    },
  ),
  withStreams(
    'a trim of the whole journal stops no reader of a newer stream',
    async (server, log) => {
      server.trim(3);
      for (const filter of [{ stream: 'b' }, { prefix: 'b' }])
        assert.deepEqual(await scan(log, { ...filter, from: 1 }), [3, 6]);
      await assert.rejects(scan(log, { prefix: 'a/', from: 2 }), forgotten);
    },
  ),
  withStreams('marks are bounded, hide no loss and spare other prefixes', async server => {
    const names = Array.from({ length: 2 * marksMax }, (_, at) => `chat/${at}`);
    append(server, ...names);
    trim(server, 'chat/');
    const journal = getJournalState(server.state);
    assert.ok(journal.deletionMarks.size <= marksMax);
    for (const [at, stream] of names.entries())
      assert.ok(findLoss(journal, { stream, from: 7 + at }, 1), stream);
    assert.equal(findLoss(journal, { prefix: 'a/', from: 1 }, 1), undefined);
  }),
];
