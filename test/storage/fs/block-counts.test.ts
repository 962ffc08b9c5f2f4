import { execFileSync } from 'node:child_process';
import test from 'ava';
import { convertBlockCounts } from '../../../src/storage/fs/block-counts.ts';
import { testOnLinux } from '../../fixtures/prerequisites.ts';

/** As on Docker Desktop's shared folders, `bsize` is not the unit of the counts. */
const counts = { bavail: 10, blocks: 100, bsize: 2 ** 20 };

test('block counts are in units of frsize', t => {
  t.deepEqual(convertBlockCounts('.', { ...counts, frsize: 512 }), {
    freeBytes: 5120,
    totalBytes: 51_200,
  });
});

testOnLinux('statvfs')('the unit of block counts comes from statvfs if Node.js omits frsize', t => {
  const unitBytes = Number(execFileSync('stat', ['-f', '-c', '%S', '.'], { encoding: 'utf8' }));
  t.is(convertBlockCounts('.', counts).freeBytes, 10 * unitBytes);
});
