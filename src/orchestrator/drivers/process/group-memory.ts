import { readFile } from 'node:fs/promises';
import { mebibyte } from '../../../common/types.ts';
import { isNotFoundError, listProcesses } from './process-table.ts';

/** Scanning every process on the machine is expensive, so the result is cached for this long. */
const cacheTtlMs = 1000;
const pageBytes = 4096;
const kibibyte = 1024;

type GroupMember = { readonly pid: number; readonly residentBytes: number };

let scannedAtMs = Number.NEGATIVE_INFINITY;
let cachedMembersByGroup: ReadonlyMap<number, readonly GroupMember[]> = new Map();

/**
 * Returns the total memory of a process group in MiB. Summing RSS is cheap but counts shared memory
 * once per process, so the slower, exact PSS is read when that sum exceeds the limit.
 */
export async function measureGroupMemoryMib(group: number, limitMib: number): Promise<number> {
  const members = getMembers(group);
  const totalRssBytes = members.reduce((sum, { residentBytes }) => sum + residentBytes, 0);
  if (totalRssBytes <= limitMib * mebibyte) return totalRssBytes / mebibyte;
  let totalPssBytes = 0;
  // Read sequentially to leave the I/O thread pool free for other work.
  for (const member of members) totalPssBytes += await readPssBytes(member);
  return totalPssBytes / mebibyte;
}

/** Returns the group's processes from a scan that is at most one second old. */
function getMembers(group: number): readonly GroupMember[] {
  const nowMs = performance.now();
  if (nowMs - scannedAtMs >= cacheTtlMs) {
    cachedMembersByGroup = scanGroups();
    scannedAtMs = nowMs;
  }
  return cachedMembersByGroup.get(group) ?? [];
}

function scanGroups(): ReadonlyMap<number, readonly GroupMember[]> {
  const groups = new Map<number, GroupMember[]>();
  for (const { pid, group, residentPages } of listProcesses()) {
    const members = groups.get(group) ?? [];
    members.push({ pid, residentBytes: residentPages * pageBytes });
    groups.set(group, members);
  }
  return groups;
}

/** Reads the proportional set size, which divides shared memory among the processes that use it. */
async function readPssBytes({ pid, residentBytes }: GroupMember): Promise<number> {
  try {
    const text = await readFile(`/proc/${pid}/smaps_rollup`, 'utf8');
    return Number(/^Pss:\s+(\d+) kB$/m.exec(text)?.[1] ?? 0) * kibibyte;
  } catch (error) {
    // Fall back to RSS if the file is unreadable, for example after the process changed user.
    return isNotFoundError(error) ? 0 : residentBytes;
  }
}
