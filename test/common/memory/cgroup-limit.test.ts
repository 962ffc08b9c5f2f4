import test from 'ava';
import { readCgroupLimitBytes } from '../../../src/common/memory/cgroup-limit.ts';

const readLimit = (groups: string, files: Readonly<Record<string, string>>): number =>
  readCgroupLimitBytes(path =>
    path === '/proc/self/cgroup' ? groups : (files[path.replace('/sys/fs/cgroup/', '')] ?? ''),
  );

test('the smallest memory limit of a cgroup and its ancestors applies', t => {
  const files = { 'a/b/memory.max': 'max\n', 'a/memory.max': '500\n', 'c/memory.max': '1\n' };
  t.is(readLimit('0::/a/b\n', files), 500);
  t.is(readLimit('0::/a/b\n', { ...files, 'a/b/memory.high': '400\n' }), 400);
  t.is(readLimit('0::/a/b\n', { ...files, 'memory.max': '300\n' }), 300);
  t.is(readLimit('4:memory:/a/b\n0::/\n', { 'memory/a/memory.limit_in_bytes': '200\n' }), 200);
});

test('a process without a visible cgroup has no memory limit', t => {
  for (const groups of ['', '0::/../a\n'])
    t.is(readLimit(groups, { 'memory.max': '1\n' }), Number.POSITIVE_INFINITY);
});
