import type { ConditionReport } from '../../common/conditions/condition.ts';
import { formatBytes } from '../../common/format-bytes.ts';
import { mebibyte } from '../../common/types.ts';
import type { DiskRoom } from '../../consensus/state/types.ts';
import type { HostContext } from '../../host/core/host-context.ts';
import type { EventLog } from '../../logging/event-log.ts';
import type { DiskSpace, DiskStatus } from '../../storage/fs/disk-space.ts';

/** More room than this is not gossiped, because no backlog of writes comes near it. */
const ampleRoomBytes = 1024 * mebibyte;

/** Reports the disk's status as a condition and, through gossip, to the leader's write admission. */
export function publishDiskStatus(
  space: DiskSpace,
  { host, conditions }: Pick<HostContext, 'host' | 'conditions'>,
  eventLog: Pick<EventLog, 'log'>,
): void {
  conditions.addSource(() => listDiskConditions(host.view().identity.id, space.status));
  let published: DiskRoom | undefined;
  space.onMeasured(({ roomBytes, isReserveLow }) => {
    const room = roomBytes < ampleRoomBytes ? { roomBytes, isReserveLow } : undefined;
    if (published?.roomBytes === 0 && roomBytes > 0)
      eventLog.log('info', 'the disk has free space again: accepting writes');
    if (room?.roomBytes === published?.roomBytes && room?.isReserveLow === published?.isReserveLow)
      return;
    published = room;
    host.dispatch({ type: 'diskMeasured', room, reserveBytes: space.reserveBytes });
  });
}

export function listDiskConditions(server: string, status: DiskStatus): ConditionReport[] {
  const { level, freeBytes, totalBytes, keptBytes, isReserveLow } = status;
  if (level === 'ok') return [];
  const space =
    `${formatBytes(freeBytes)} of ${formatBytes(totalBytes)} are free, and ` +
    `${formatBytes(keptBytes)} must stay free for deletions and the next snapshot`;
  if (level === 'low')
    return [{ code: 'diskLow', cause: `the disk of ${server} is nearly full: ${space}` }];
  const full = { code: 'diskFull', cause: `the disk of ${server} is full: ${space}` } as const;
  const cause = `${server} has nearly used up the disk space reserved for deletions and revocations`;
  return isReserveLow ? [full, { code: 'diskReserveLow', cause }] : [full];
}
