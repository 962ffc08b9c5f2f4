import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { systemTimers } from '../../../src/common/scheduling/system-timers.ts';
import type { LogIndex, NodeId, Term } from '../../../src/common/types.ts';
import type { View } from '../../../src/consensus/index.ts';
import type { Entry } from '../../../src/consensus/state/types.ts';
import { JournalRepair } from '../../../src/host/journal/journal-repair.ts';
import { createReplicatedState } from '../../../src/machines/runtime/replicated-state.ts';
import { Scrubber } from '../../../src/server/snapshot/scrubber.ts';
import { type Corruption, verifyFiles } from '../../../src/server/snapshot/verify-files.ts';
import { nodeFileSystem } from '../../../src/storage/fs/file-system.ts';
import { openServerStorage } from '../../../src/storage/server-storage.ts';
import { writeSnapshot } from '../../../src/storage/snapshot/snapshot-file.ts';
import { until } from '../../fixtures/until.ts';
import { batches, toAsync } from '../../storage/archive/archive-corruption.ts';
import { floorForSize } from '../../storage/archive/floors.ts';
import { entry } from '../../storage/crash-points.ts';

const byName = (a: string, b: string): number => (a < b ? -1 : 1);

const position = { term: 1 as Term, index: 10 as LogIndex };

/** Creates a data directory with every kind of file, and a scrubber whose peer is unreachable. */
async function createFixture(t: ExecutionContext, isHeldBySnapshot = true) {
  const directory = mkdtempSync(join(tmpdir(), 'gossip-raft-files-'));
  t.teardown(() => rmSync(directory, { recursive: true }));
  let durableIndex = 0;
  const storage = await openServerStorage({
    dataDirectory: directory,
    clusterName: 'cluster',
    nodeId: 'n0',
    tailMaxBytes: 1000,
    segmentMaxBytes: 500,
    reserveBytes: 1000,
    listener: {
      persisted: (_, index) => {
        durableIndex = index;
      },
      failed: error => t.fail(error.message),
    },
    load: () =>
      Promise.resolve({
        position: { term: 0, index: 0 } as typeof position,
        isFetched: false,
        damaged: [],
      }),
  });
  t.teardown(() => storage.close());
  const { log, archive, metadata } = storage;
  for (let index = 1; index <= 30; index += 1) {
    log.append([entry(index, 1) as Entry], 0);
    await until('the entry is durable', () => durableIndex === index);
  }
  await archive.add(toAsync(batches(1, 10)), 10);
  const header = { clusterName: 'cluster', clusterId: undefined, position, commandLevel: 1 };
  await writeSnapshot(nodeFileSystem, directory, header, [Buffer.from('x'.repeat(300))]);
  const messages: string[] = [];
  const journalRepair = new JournalRepair({
    host: { isStopped: false, view: () => ({ peers: ['n1' as NodeId] }) as unknown as View },
    sources: { state: createReplicatedState(), log, archive, timers: systemTimers },
    store: { fetchEntries: () => Promise.reject(new Error('peer unreachable')) },
    observer: { journalRepairReported: (_, text) => messages.push(text) },
  });
  const scrubber = new Scrubber({
    directory,
    log,
    archive,
    metadata,
    journalRepair,
    bytesPerSecond: 100_000_000,
    dropLogBefore: async index => isHeldBySnapshot && (await log.compact(index)) !== undefined,
    report: (_, text) => messages.push(text),
  });
  t.teardown(() => scrubber.stop());
  return { directory, scrubber, messages, log, archive, metadata };
}

/** Runs one pass at 1,000 bytes per second. Returns the findings and the time spent throttled. */
async function runScrub(files: Parameters<typeof verifyFiles>[0]) {
  const findings: Corruption[] = [];
  let waitedMs = 0;
  const wait = (ms: number): Promise<void> => {
    waitedMs += ms;
    return Promise.resolve();
  };
  for await (const damage of verifyFiles(files, 1000, wait)) findings.push(damage);
  return { findings, waitedMs };
}

function corruptFile(directory: string, pattern: RegExp, index = 0): string {
  const name = readdirSync(directory)
    .filter(file => pattern.test(file))
    .sort(byName)[index];
  const path = join(directory, name ?? '');
  const content = readFileSync(path);
  // This offset lies past the header of every file type.
  content[150] = (content[150] ?? 0) ^ 255;
  writeFileSync(path, content);
  return name ?? '';
}

test('verifyFiles reads no faster than the configured byte rate and reports no corruption for intact data files', async t => {
  const server = await createFixture(t);
  t.true(server.log.files.length > 3);
  const startedAt = performance.now();
  const { findings, waitedMs } = await runScrub(server);
  const durationMs = performance.now() - startedAt;
  t.deepEqual(findings, []);
  const logBytes = server.log.files.reduce((sum, { endOffset }) => sum + endOffset, 0);
  const snapshotBytes = readdirSync(server.directory)
    .filter(name => name.endsWith('.snap'))
    .reduce((sum, name) => sum + readFileSync(join(server.directory, name)).length, 0);
  // Each byte takes 1 ms, including the read itself. Waits under 20 ms are skipped.
  const leastMs = logBytes + snapshotBytes + server.archive.sizeBytes;
  t.true(waitedMs + durationMs > leastMs - 20, `${waitedMs} of ${leastMs} ms`);
});

test('verifyFiles does not report an archive file deleted during the scan as corrupt, and still finds corruption in the next file', async t => {
  const server = await createFixture(t);
  const { archive, directory } = server;
  await archive.add(toAsync(batches(21, 10)), 31);
  await archive.add(toAsync(batches(41, 10)), 51);
  const name = corruptFile(directory, /^entries-.*\.jrn$/, 1);
  const verify = archive.verifyFile.bind(archive);
  const maxBytes = archive.sizeBytes - 1;
  archive.verifyFile = async (...args) => {
    await archive.drop(floorForSize(archive, maxBytes));
    return verify(...args);
  };
  const { findings } = await runScrub(server);
  t.is(archive.firstSeq, 21);
  t.deepEqual(
    findings.map(({ type }) => type),
    ['archive'],
  );
  t.deepEqual(archive.nameDamagedFiles(), [name]);
});

test('the scrubber keeps a corrupt log segment while the snapshot that covers it is also corrupt, and deletes it after a new snapshot', async t => {
  const { directory, scrubber, messages } = await createFixture(t);
  const [log, snapshot] = [/\.wal$/, /\.snap$/].map(pattern => corruptFile(directory, pattern));
  scrubber.start();
  await until('both files are reported', () => scrubber.damagedFiles.length === 2);
  await until('the warning is logged', () =>
    messages.some(text => text.includes(`${log} is corrupt`)),
  );
  t.true(readdirSync(directory).includes(log ?? ''));
  t.true(messages.some(text => text.includes(`${snapshot}`)));
  const nextPosition = { ...position, index: 11 as LogIndex };
  const header = {
    clusterName: 'cluster',
    clusterId: undefined,
    position: nextPosition,
    commandLevel: 1,
  };
  await writeSnapshot(nodeFileSystem, directory, header, [Buffer.from('thing')]);
  await until('the segment is deleted', () => !readdirSync(directory).includes(log ?? ''));
});

test('the scrubber reports corrupt archive, snapshot and log files', async t => {
  const { directory, scrubber, messages } = await createFixture(t, false);
  const names = [/\.jrn$/, /\.snap$/, /\.wal$/].map(pattern => corruptFile(directory, pattern));
  scrubber.start();
  await until('all files are reported', () => scrubber.damagedFiles.length === names.length);
  t.deepEqual(scrubber.damagedFiles.toSorted(byName), names.toSorted(byName));
  for (const name of names)
    t.true(
      messages.some(text => text.includes(name)),
      name,
    );
  t.true(messages.some(text => /restart this server/.test(text)));
});

test('the scrubber deletes a corrupt log segment when a valid snapshot already covers its entries', async t => {
  const { directory, scrubber, messages } = await createFixture(t);
  const name = corruptFile(directory, /\.wal$/);
  scrubber.start();
  await until('the segment is deleted', () => !readdirSync(directory).includes(name));
  await until('the deletion is logged', () =>
    messages.some(text => text.includes(`discarded the corrupt log file ${join(directory, name)}`)),
  );
  t.deepEqual(scrubber.damagedFiles, []);
});

test('the scrubber rewrites a corrupt metadata file from memory', async t => {
  const { directory, scrubber, messages } = await createFixture(t);
  const path = join(directory, 'metadata.json');
  const originalContent = readFileSync(path, 'utf8');
  corruptFile(directory, /^metadata\.json$/);
  scrubber.start();
  await until('the file is rewritten', () => readFileSync(path, 'utf8') === originalContent);
  t.true(messages.some(text => text.startsWith(path) && /rewriting it/.test(text)));
  t.deepEqual(scrubber.damagedFiles, []);
});
