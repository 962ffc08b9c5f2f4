import { type RecordedKind, recordedKinds } from '../../common/backup-kinds.ts';
import type { ConditionReport } from '../../common/conditions/condition.ts';
import { formatDuration } from '../../common/format-duration.ts';
import { msPerSecond } from '../../common/units.ts';
import { getAuthState } from '../../machines/auth/state.ts';
import type { HostContext } from '../core/host-context.ts';

type Context = Pick<HostContext, 'host' | 'applyLoop'>;

const descriptions: Readonly<Record<RecordedKind, { subject: string; remedy: string }>> = {
  file: {
    subject: 'the last backup to a file',
    remedy:
      'Check the job that makes backups, and run "gossip-raft backup FILE". Add --max-age to ' +
      'change the limit, or "--max-age off" if such backups are not scheduled.',
  },
  target: {
    subject: 'the last backup to a target without --follow',
    remedy:
      'Check the job that runs "gossip-raft backup TARGET". Add --max-age to change the limit, ' +
      'or "--max-age off" if such backups are not scheduled.',
  },
  follow: {
    subject: 'the continuous backup',
    remedy:
      'Check the output of "gossip-raft backup TARGET --follow", and restart it. To end this ' +
      'kind of backup, run it once with "--max-age off".',
  },
  other: {
    subject: 'the last backup',
    remedy:
      'Check the job that makes backups. If it has ended or has a new --max-age, send ' +
      '{"maxAgeMs":0} to POST /v1/backup/record.',
  },
};

/** Returns the age and the limit of each kind of backup, and the age of the newest one. */
export function listBackupFigures(context: Context) {
  const backups = listBackups(context);
  const toFigure = (name: string, ms: number) => ({
    machine: 'backup',
    name,
    value: Math.floor(ms / msPerSecond),
  });
  if (backups.length === 0) return [];
  return [
    toFigure('ageSeconds', Math.min(...backups.map(({ ageMs }) => ageMs))),
    ...backups.flatMap(({ kind, ageMs, maxAgeMs }) => [
      toFigure(`${kind}AgeSeconds`, ageMs),
      toFigure(`${kind}LimitSeconds`, maxAgeMs),
    ]),
  ];
}

/** Only the leader reports, because a follower that lags may not know the last backup. */
export function listBackupConditions(context: Context): ConditionReport[] {
  if (context.host.view().role !== 'leader') return [];
  return listBackups(context)
    .filter(({ ageMs, maxAgeMs }) => maxAgeMs > 0 && ageMs > maxAgeMs)
    .map(({ kind, ageMs, maxAgeMs }) => {
      const { subject, remedy } = descriptions[kind];
      const cause = `${subject} is ${formatDuration(ageMs)} old, and the limit is ${formatDuration(maxAgeMs)}`;
      return { code: 'backupOverdue', cause, remedy, servers: [] };
    });
}

function listBackups({ host, applyLoop }: Context) {
  const { lastBackup, backups } = getAuthState(applyLoop.state.states);
  return recordedKinds.flatMap(kind => {
    const record = kind === 'other' ? lastBackup : backups.get(kind);
    if (record === undefined) return [];
    return { kind, ageMs: Math.max(0, host.wallNow() - record.atMs), maxAgeMs: record.maxAgeMs };
  });
}
