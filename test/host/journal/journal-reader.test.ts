import test from 'ava';
import { readBatches, UnreadableJournalError } from '../../../src/host/journal/journal-reader.ts';
import { floorForSize } from '../../storage/archive/floors.ts';
import { checkJournalReading, JournalFixture, readDuring } from './journal-fixture.ts';
import { checkGap } from './journal-gap-check.ts';

test('journal reads never skip or renumber entries under random compaction, restarts and corruption', async t => {
  t.is(await checkJournalReading(60), undefined);
});

test('a journal read returns every entry even if log compaction moves the entries into archive files during the read', async t => {
  const server = await JournalFixture.create();
  for (let count = 0; count < 200; count += 1) server.post(2);
  const entriesBefore = [...server.posted];
  let steps = 0;
  const actual = await readDuring(server, 1, async () => {
    steps += 1;
    server.appendDuplicate();
    if (steps % 10 === 0) await server.save();
  });
  t.deepEqual(actual, entriesBefore);
  t.true(server.log.firstIndex > 200);
});

test('a server that lost its journal archive files fails reads of the archived entries and does not reuse their sequence numbers', async t => {
  const server = await JournalFixture.create();
  for (let round = 0; round < 3; round += 1) {
    for (let count = 0; count < 100; count += 1) server.post(1);
    await server.save();
  }
  for (const path of server.archiveFiles) server.disk.remove(path);
  await server.restart();
  await t.throwsAsync(server.page(1, 10), {
    instanceOf: UnreadableJournalError,
    message:
      /^journal entry 1 cannot be read on this server: the file with journal entry 1 is missing$/,
  });
  server.post(1);
  const [last] = await server.page(301, 10);
  t.deepEqual([last?.seq, Buffer.from(last?.data ?? '').toString()], [301, '{"a":301}']);
});

test('a missing journal archive file fails only reads of the entries it held, with an error that names the first missing entry', async t => {
  const server = await JournalFixture.create();
  for (let round = 0; round < 4; round += 1) {
    for (let count = 0; count < 10; count += 1) server.post(1);
    await server.save();
  }
  const [, second = ''] = server.archiveFiles;
  server.disk.remove(second);
  t.is((await server.page(1, 10)).length, 10);
  t.is((await server.page(21, 20)).length, 20);
  const error = await t.throwsAsync(server.page(1, 11), {
    instanceOf: UnreadableJournalError,
  });
  t.is(error?.seq, 11);
});

test('the retention limit deletes no journal archive files while a journal read is in progress', async t => {
  const server = await JournalFixture.create();
  for (let round = 0; round < 3; round += 1) {
    for (let count = 0; count < 10; count += 1) server.post(1);
    await server.save();
  }
  let last = 0;
  for await (const batch of readBatches(server.sources, 1)) {
    await server.archive.drop(floorForSize(server.archive, 1));
    last = batch.firstSeq;
  }
  t.is(last, 30);
  await server.archive.drop(floorForSize(server.archive, 1));
  t.is(server.archive.firstSeq, 21);
});

test('journal entries lost before they were archived are recorded as missing and do not block Raft log compaction', async t => {
  const server = await JournalFixture.create();
  for (let count = 0; count < 10; count += 1) server.post(1);
  await server.loseUnarchived();
  for (let round = 0; round < 3; round += 1) {
    for (let count = 0; count < 10; count += 1) server.post(1);
    await server.compactAfterSnapshot();
  }
  t.true(server.log.firstIndex > 20);
  t.is(server.archive.lastSeq, 40);
  t.is(server.archive.findMissing().length, 1);
  t.is((await server.page(11, 20)).length, 20);
});

test('findJournalGap returns the exact range of journal entries that are in neither the archive files nor the Raft log', t => {
  t.is(checkGap(), undefined);
});
