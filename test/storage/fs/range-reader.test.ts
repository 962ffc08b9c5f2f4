import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { rm } from '../../../src/common/platform/held-files.ts';
import { nodeFileSystem } from '../../../src/storage/fs/file-system.ts';
import { RangeReader } from '../../../src/storage/fs/range-reader.ts';
import { type FileRange, ReadThread } from '../../../src/storage/fs/read-thread-client.ts';
import { testOnPosix } from '../../fixtures/prerequisites.ts';

function createFile(t: ExecutionContext) {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-ranges-'));
  t.teardown(() => rm(folder, { recursive: true }));
  const [path, content] = [join(folder, 'file'), randomBytes(100_000)];
  writeFileSync(path, content);
  const scatter = (count: number, stepBytes = 1000): FileRange[] =>
    Array.from({ length: count }, (_, at) => ({
      path,
      offset: at * stepBytes,
      sizeBytes: 50 + at,
    }));
  const slice = (ranges: readonly FileRange[], bytes = content): Buffer[] =>
    ranges.map(({ offset, sizeBytes }) => bytes.subarray(offset, offset + sizeBytes));
  return { path, scatter, slice };
}

test('the thread starts for a scattered read, and leaves what follows an error to its caller', async t => {
  const [{ path, scatter, slice }, thread] = [createFile(t), new ReadThread()];
  t.deepEqual(await thread.read(scatter(15)), []);
  const ranges = scatter(16).with(3, { path, offset: 99_990, sizeBytes: 20 });
  t.deepEqual(await thread.read(ranges), slice(scatter(3)));
});

test('concurrent reads get their own ranges, whether scattered, adjacent or reversed', async t => {
  const [{ scatter, slice }, reader] = [createFile(t), new RangeReader(nodeFileSystem)];
  t.teardown(() => reader.releaseAll());
  const requests = Array.from({ length: 300 }, (_, at) => {
    const ranges = scatter(1 + (at % 40), at % 3 === 0 ? 100 : 1000);
    return at % 2 === 0 ? ranges : ranges.reverse();
  });
  const contents = await Promise.all(requests.map(ranges => reader.read(ranges)));
  const toHex = (lists: readonly (Buffer | undefined)[][]): string =>
    lists.map(list => list.map(bytes => bytes?.toString('hex'))).join('\n');
  t.is(toHex(contents), toHex(requests.map(ranges => slice(ranges))));
});

testOnPosix('replacing an open file')(
  'a missing range is undefined, and a released file is opened again',
  async t => {
    const [{ path, scatter, slice }, reader] = [createFile(t), new RangeReader(nodeFileSystem)];
    t.teardown(() => reader.releaseAll());
    const missing = [
      { path: `${path}-missing`, offset: 0, sizeBytes: 1 },
      { path, offset: 99_999, sizeBytes: 2 },
    ];
    const ranges = scatter(20);
    t.deepEqual(await reader.read([...ranges, ...missing]), [
      ...slice(ranges),
      undefined,
      undefined,
    ]);
    const replacement = randomBytes(100_000);
    rmSync(path);
    writeFileSync(path, replacement);
    reader.release(path);
    t.deepEqual(await reader.read(ranges), slice(ranges, replacement));
  },
);
