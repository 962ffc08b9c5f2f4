import { readFile } from 'node:fs/promises';
import { mebibyte } from '../../../common/types.ts';
import { allProcesses, isGone } from './process-table.ts';

/** Scanning every process on the machine is expensive, so the result is cached for this long. */
const freshMs = 1000;
const pageBytes = 4096;
const kibibyte = 1024;

type Member = { readonly pid: number; readonly residentBytes: number };

let countedAtMs = Number.NEGATIVE_INFINITY;
let counted: ReadonlyMap<number, readonly Member[]> = new Map();

/**
 * Returns the total memory of a process group in MiB. Summing RSS is cheap but counts shared memory
 * once per process, so the slower, exact PSS is read when that sum exceeds the limit.
 */
export async function memoryMibOf(group: number, mayTakeMib: number): Promise<number> {
  const members = membersOf(group);
  const sumBytes = members.reduce((sum, { residentBytes }) => sum + residentBytes, 0);
  if (sumBytes <= mayTakeMib * mebibyte) return sumBytes / mebibyte;
  let takenBytes = 0;
  // Read sequentially to leave the I/O thread pool free for other work.
  for (const member of members) takenBytes += await ownBytesOf(member);
  return takenBytes / mebibyte;
}

/** Returns the group's processes from a scan that is at most one second old. */
function membersOf(group: number): readonly Member[] {
  const nowMs = performance.now();
  if (nowMs - countedAtMs >= freshMs) {
    counted = countMembers();
    countedAtMs = nowMs;
  }
  return counted.get(group) ?? [];
}

function countMembers(): ReadonlyMap<number, readonly Member[]> {
  const groups = new Map<number, Member[]>();
  for (const { pid, group, resident } of allProcesses()) {
    const members = groups.get(group) ?? [];
    members.push({ pid, residentBytes: resident * pageBytes });
    groups.set(group, members);
  }
  return groups;
}

/** Reads the proportional set size, which divides shared memory among the processes that use it. */
async function ownBytesOf({ pid, residentBytes }: Member): Promise<number> {
  try {
    const text = await readFile(`/proc/${pid}/smaps_rollup`, 'utf8');
    return Number(/^Pss:\s+(\d+) kB$/m.exec(text)?.[1] ?? 0) * kibibyte;
  } catch (error) {
    // Fall back to RSS if the file is unreadable, for example after the process changed user.
    return isGone(error) ? 0 : residentBytes;
  }
}
