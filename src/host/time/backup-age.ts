import type { ConditionReport } from '../../common/conditions/condition.ts';
import { formatDuration } from '../../common/format-duration.ts';
import { msPerSecond } from '../../common/units.ts';
import { getAuthState } from '../../machines/auth/state.ts';
import type { HostContext } from '../core/host-context.ts';

type Context = Pick<HostContext, 'host' | 'applyLoop'>;

/** Returns the age of the last backup as a figure, or no figure if none is recorded. */
export function listBackupFigures({ host, applyLoop }: Context) {
  const { lastBackup } = getAuthState(applyLoop.state.states);
  if (lastBackup === undefined) return [];
  const value = Math.max(0, Math.floor((host.wallNow() - lastBackup.atMs) / msPerSecond));
  return [{ machine: 'backup', name: 'ageSeconds', value }];
}

/** Only the leader reports, because a follower that lags may not know the last backup. */
export function listBackupConditions({ host, applyLoop }: Context): ConditionReport[] {
  const { atMs = 0, maxAgeMs = 0 } = getAuthState(applyLoop.state.states).lastBackup ?? {};
  const ageMs = host.wallNow() - atMs;
  if (host.view().role !== 'leader' || maxAgeMs === 0 || ageMs <= maxAgeMs) return [];
  const cause = `the last backup is ${formatDuration(ageMs)} old, and the limit is ${formatDuration(maxAgeMs)}`;
  return [{ code: 'backupOverdue', cause, servers: [] }];
}
