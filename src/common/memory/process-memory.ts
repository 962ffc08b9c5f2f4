import { totalmem } from 'node:os';
import { getHeapStatistics } from 'node:v8';
import { mebibyte } from '../types.ts';
import { readCgroupLimitBytes } from './cgroup-limit.ts';

export type ProcessMemory = {
  /** V8's limit for the old and the young generation together. */
  readonly heapLimitBytes: number;
  /** NODE_OPTIONS, followed by the Node.js flags of the command line. */
  readonly nodeFlags: string;
  /** The memory limit of the container or its parents, or the machine's memory if that is less. */
  readonly systemBytes: number;
};

export const readProcessMemory = (): ProcessMemory => ({
  heapLimitBytes: getHeapStatistics().heap_size_limit,
  nodeFlags: [process.env['NODE_OPTIONS'], ...process.execArgv].join(' '),
  systemBytes: Math.min(
    totalmem(),
    process.constrainedMemory() || totalmem(),
    readCgroupLimitBytes(),
  ),
});

/** Returns the limit of the old generation, which V8 does not report separately. */
export function getOldSpaceBytes({ heapLimitBytes, nodeFlags }: ProcessMemory): number {
  const flag = [...nodeFlags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1);
  return Math.min(heapLimitBytes, Number(flag?.[1]) * mebibyte || heapLimitBytes);
}
