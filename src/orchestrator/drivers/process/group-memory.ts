import { readFile } from 'node:fs/promises';
import { mebibyte } from '../../../common/types.ts';
import { allProcesses, isGone } from './process-table.ts';

/** Scanning every process on the machine is expensive, so the result is cached for this long. */
const cacheTtlMs = 1000;
const pageBytes = 4096;
const kibibyte = 1024;

type Member = { readonly pid: number; readonly residentBytes: number };

let scannedAtMs = Number.NEGATIVE_INFINITY;
let cachedGroups: ReadonlyMap<number, readonly Member[]> = new Map();

/**
 * Returns the total memory of a process group in MiB. Summing RSS is cheap but counts shared memory
 * once per process, so the slower, exact PSS is read when that sum exceeds the limit.
 */
export async function measureGroupMemoryMib(group: number, limitMib: number): Promise<number> {
  const members = getMembers(group);
  const sumBytes = members.reduce((sum, { residentBytes }) => sum + residentBytes, 0);
  if (sumBytes <= limitMib * mebibyte) return sumBytes / mebibyte;
  let usedBytes = 0;
  // Read sequentially to leave the I/O thread pool free for other work.
  for (const member of members) usedBytes += await readPssBytes(member);
  return usedBytes / mebibyte;
}

/** Returns the group's processes from a scan that is at most one second old. */
function getMembers(group: number): readonly Member[] {
  const nowMs = performance.now();
  if (nowMs - scannedAtMs >= cacheTtlMs) {
    cachedGroups = scanGroups();
    scannedAtMs = nowMs;
  }
  return cachedGroups.get(group) ?? [];
}

function scanGroups(): ReadonlyMap<number, readonly Member[]> {
  const groups = new Map<number, Member[]>();
  for (const { pid, group, resident } of allProcesses()) {
    const members = groups.get(group) ?? [];
    members.push({ pid, residentBytes: resident * pageBytes });
    groups.set(group, members);
  }
  return groups;
}

/** Reads the proportional set size, which divides shared memory among the processes that use it. */
async function readPssBytes({ pid, residentBytes }: Member): Promise<number> {
  try {
    const text = await readFile(`/proc/${pid}/smaps_rollup`, 'utf8');
    return Number(/^Pss:\s+(\d+) kB$/m.exec(text)?.[1] ?? 0) * kibibyte;
  } catch (error) {
    // Fall back to RSS if the file is unreadable, for example after the process changed user.
    return isGone(error) ? 0 : residentBytes;
  }
}
