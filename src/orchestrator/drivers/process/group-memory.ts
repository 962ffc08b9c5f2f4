import { readFile } from 'node:fs/promises';
import { mebibyte } from '../../../common/types.ts';
import { allProcesses, isGone } from './process-table.ts';

/** All processes of the machine are looked at, so nobody looks more often. */
const freshMs = 1000;
const pageBytes = 4096;
const kibibyte = 1024;

type Member = { readonly pid: number; readonly residentBytes: number };

let countedAtMs = Number.NEGATIVE_INFINITY;
let counted: ReadonlyMap<number, readonly Member[]> = new Map();

/**
 * How much memory the processes of a group have taken, all together. What they share, like the
 * buffers of a database, counts once for each of them only as long as the sum is no more than they
 * may take: to find out who shares what costs the system time.
 */
export async function memoryMibOf(group: number, mayTakeMib: number): Promise<number> {
  const members = membersOf(group);
  const sumBytes = members.reduce((sum, { residentBytes }) => sum + residentBytes, 0);
  if (sumBytes <= mayTakeMib * mebibyte) return sumBytes / mebibyte;
  let takenBytes = 0;
  // One after the other: others want to read files meanwhile.
  for (const member of members) takenBytes += await ownBytesOf(member);
  return takenBytes / mebibyte;
}

/** At most a second ago. */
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

/** Of what several processes share, each has its part. */
async function ownBytesOf({ pid, residentBytes }: Member): Promise<number> {
  try {
    const text = await readFile(`/proc/${pid}/smaps_rollup`, 'utf8');
    return Number(/^Pss:\s+(\d+) kB$/m.exec(text)?.[1] ?? 0) * kibibyte;
  } catch (error) {
    // It has become another user, say.
    return isGone(error) ? 0 : residentBytes;
  }
}
