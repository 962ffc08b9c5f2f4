import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Returns the smallest memory limit of this process's cgroup and its visible ancestors, or Infinity.
 * Node.js reads only the own group, but a systemd slice or an ECS task limits a parent.
 */
export function readCgroupLimitBytes(read = readIfPresent): number {
  const groups = read('/proc/self/cgroup');
  const [, v1Group] = /^\d+:memory:(.*)/m.exec(groups) ?? [];
  const [, v2Group] = /^0::(.*)/m.exec(groups) ?? [];
  const [root, files] =
    v1Group === undefined
      ? ['/sys/fs/cgroup', ['memory.max', 'memory.high']]
      : ['/sys/fs/cgroup/memory', ['memory.limit_in_bytes']];
  const names = (v1Group ?? v2Group)?.split('/') ?? [];
  // A group outside this cgroup namespace has no visible ancestor.
  if (names.includes('..')) return Number.POSITIVE_INFINITY;
  const limits = names.flatMap((_, depth) =>
    files.map(file => Number(read(join(root, ...names.slice(0, depth + 1), file)))),
  );
  return Math.min(...limits.filter(bytes => bytes > 0));
}

function readIfPresent(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
