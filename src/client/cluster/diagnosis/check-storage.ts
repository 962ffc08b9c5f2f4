import { integrityConditions } from '../../../common/conditions/integrity.ts';
import { formatQuotaSetters } from '../../../common/conditions/quota-report.ts';
import { formatBytes } from '../../../common/format-bytes.ts';
import { formatRanges, intersectRanges, type SeqRanges } from '../../../common/seq-range.ts';
import type { DiskProbe__Output as DiskProbe } from '../../../transport/generated/gossipraft/DiskProbe.ts';
import { isEstablished, type MemberView } from '../member-view.ts';
import { findHighestUsage, listBudgets } from '../memory-status.ts';
import { isLowOnSpace } from './disk-space.ts';
import { type Check, error, type Finding, noDataResult, warning } from './finding.ts';

const syncMaxMs = 100;

/** Checks the sync time, free space and file integrity of each server's disk. */
export const checkDisk: Check = ({ members }, { servers }) => {
  const findDisk = (id: string) =>
    servers.find(server => server.id === id)?.diagnostics?.disk ?? undefined;
  const findings = members
    .filter(({ reachable }) => reachable)
    .flatMap(member => [
      ...checkSync(member, findDisk(member.id)),
      ...checkSpace(member, findDisk(member.id)),
      ...checkFiles(member),
    ])
    .concat(checkLostEntries(members));
  const disks = members.flatMap(({ id }) => findDisk(id) ?? []);
  if (disks.length === 0) return noDataResult(findings);
  const syncMs = Math.max(...disks.map(disk => disk.syncMs));
  const freeBytes = Math.min(...disks.map(disk => disk.freeBytes));
  return {
    findings,
    summary: `slowest sync ${syncMs.toFixed(1)} ms, least free space ${formatBytes(freeBytes)}`,
  };
};

function checkSync({ id, fact, isDiskFull }: MemberView, disk: DiskProbe | undefined): Finding[] {
  // On a full disk, writes wait for space.
  if (fact?.isDiskStalled === true && !isDiskFull) {
    const remedy = `Check the disk and the kernel log of ${id}. The server resumes when the disk responds.`;
    return [error('diskStalled', [id], `disk writes have stalled on ${id}`, remedy)];
  }
  if (disk?.error && !isDiskFull) {
    const cause = `${id} cannot write to its data directory (${disk.error})`;
    return [error('diskFailed', [id], cause, `Check the disk, mount and permissions on ${id}.`)];
  }
  if (disk === undefined || disk.syncMs <= syncMaxMs) return [];
  const cause = `a disk sync takes ${Math.round(disk.syncMs)} ms on ${id}; expected at most ${syncMaxMs} ms`;
  const remedy = `Move the data directory of ${id} to a local SSD, or stop other heavy use of its disk.`;
  return [warning('diskSlow', [id], cause, remedy)];
}

function checkSpace({ id, isDiskFull }: MemberView, disk: DiskProbe | undefined): Finding[] {
  const remedy = `Free space on ${id}, enlarge its disk, or trim the journal.`;
  if (isDiskFull) {
    const cause = `the disk of ${id} is full, so it rejects writes while it is the leader`;
    return [error('diskFull', [id], cause, remedy)];
  }
  if (disk === undefined || !isLowOnSpace(disk)) return [];
  const { freeBytes, totalBytes } = disk;
  const cause = `the disk of ${id} has only ${formatBytes(freeBytes)} of ${formatBytes(totalBytes)} free`;
  return [warning('diskLow', [id], cause, remedy)];
}

function checkFiles({ id, damagedFiles }: MemberView): Finding[] {
  const [firstFile] = damagedFiles;
  if (firstFile === undefined) return [];
  const others = damagedFiles.length > 1 ? ` and ${damagedFiles.length - 1} more` : '';
  const { remedy } = integrityConditions.corruptFiles;
  return [error('corruptFiles', [id], `${id} has corrupt files: ${firstFile}${others}`, remedy)];
}

/** Names the journal entries that no reachable member has, which no repair can fetch. */
function checkLostEntries(members: readonly MemberView[]): Finding[] {
  // A member that has yet to catch up reports no gap, although it lacks the entries too.
  const holders = members.filter(({ standing }) => isEstablished(standing));
  const reachable = holders.filter(member => member.reachable);
  const [own = [], ...others] = reachable.map(({ missingEntries = [] }) => missingEntries);
  const ranges = others.reduce<SeqRanges>(intersectRanges, own);
  const [first] = ranges;
  if (first === undefined) return [];
  const ids = reachable.map(({ id }) => id);
  const silent = holders.flatMap(({ id, reachable }) => (reachable ? [] : id)).join(', ');
  const entries = `journal entries ${formatRanges(ranges)}`;
  if (silent !== '') {
    const remedy = `Start ${silent}, which may have the only copy.`;
    return [error('corruptFiles', ids, `no reachable member has ${entries}`, remedy)];
  }
  const command = `journal declare-lost ${first.firstSeq} ${first.lastSeq}`;
  const remedy =
    'Fill them from a backup with "gossip-raft journal repair --from BACKUP". If no backup has ' +
    `them, give up each range, starting with "gossip-raft ${command}".`;
  return [error('corruptFiles', ids, `no member has ${entries}`, remedy)];
}

/** Summarizes the use of the memory quota. Its problems are conditions. */
export const checkQuota: Check = ({ members }) => {
  const memory = findHighestUsage(members);
  if (memory === undefined) return noDataResult();
  const { usedBytes, quotaBytes } = memory;
  const usage = `${Math.floor((100 * usedBytes) / quotaBytes)} % of ${formatBytes(quotaBytes)} used`;
  return { findings: [], summary: usage + formatQuotaSetters(quotaBytes, listBudgets(members)) };
};
