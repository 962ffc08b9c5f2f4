import { join } from 'node:path/posix';
import { listCgroups, readIfPresent } from '../platform/cgroups.ts';

const limitFiles = ['memory.max', 'memory.high', 'memory.limit_in_bytes'];

/** Returns the smallest memory limit of this process's cgroup and its ancestors, or Infinity. */
export function readCgroupLimitBytes(read = readIfPresent): number {
  const limits = listCgroups('memory', read).flatMap(directory =>
    limitFiles.map(file => Number(read(join(directory, file)))),
  );
  return Math.min(...limits.filter(bytes => bytes > 0));
}
