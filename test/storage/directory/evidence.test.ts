import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { keepEvidence } from '../../../src/storage/directory/evidence.ts';
import { nodeFileSystem } from '../../../src/storage/fs/file-system.ts';
import { segmentName } from '../../../src/storage/log/segment.ts';
import { at } from '../../consensus/fixtures.ts';

const snapshotName = 'snapshot-0000000000000005.snap';

function setUp(t: ExecutionContext, freeBytes = 1e9) {
  const directory = mkdtempSync(join(tmpdir(), 'gossip-raft-evidence-'));
  t.teardown(() => rmSync(directory, { recursive: true }));
  for (const name of ['metadata.json', snapshotName, segmentName(1), segmentName(6), 'notes.txt'])
    writeFileSync(join(directory, name), 'x'.repeat(100));
  const fileSystem = { ...nodeFileSystem, getSpace: () => ({ freeBytes, totalBytes: 1e9 }) };
  const keep = (index: number, isStopped = false) =>
    keepEvidence(fileSystem, directory, {
      index,
      header: { clusterName: 'test', clusterId: undefined, position: at(1, 9), commandLevel: 1 },
      records: [new Uint8Array(100)],
      isStopped: () => isStopped,
    });
  const list = (): string[] =>
    readdirSync(directory)
      .filter(name => name.startsWith('diverged'))
      .sort();
  return { directory, keep, list };
}

test('evidence holds the state files and the state in memory, and outlives the originals', async t => {
  const { directory, keep } = setUp(t);
  const { path = '', omitted } = (await keep(9)) ?? {};
  rmSync(join(directory, snapshotName));
  t.deepEqual(omitted, []);
  t.deepEqual(readdirSync(path).sort(), [
    segmentName(1),
    segmentName(6),
    'memory',
    'metadata.json',
    snapshotName,
  ]);
  t.is(readFileSync(join(path, snapshotName)).length, 100);
  t.deepEqual(readdirSync(join(path, 'memory')), ['snapshot-0000000000000009.snap']);
});

test('evidence is kept once per divergence, and only for the newest three', async t => {
  const { keep, list } = setUp(t);
  for (const index of [8, 9, 10, 11]) await keep(index);
  t.is(await keep(11), undefined);
  t.deepEqual(
    list().map(name => Number(name.split('-')[1])),
    [9, 10, 11],
  );
});

test('evidence takes at most a quarter of the free space, and prefers the newest log', async t => {
  const { keep } = setUp(t, 1300);
  const { path = '', omitted } = (await keep(9)) ?? {};
  t.deepEqual(omitted, [segmentName(1), 'memory']);
  t.deepEqual(readdirSync(path).sort(), [segmentName(6), 'metadata.json', snapshotName]);
});

test('a shutdown leaves no partial evidence', async t => {
  const { keep, list } = setUp(t);
  t.is(await keep(9, true), undefined);
  t.deepEqual(list(), []);
});
