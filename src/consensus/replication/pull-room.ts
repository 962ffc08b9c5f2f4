import { copiesPerEntry } from '../gossip/disk-room.ts';
import { getLiveVoters } from '../state/live-voters.ts';
import { totalEntryBytes } from '../state/log.ts';
import { getVoters, isQuorum } from '../state/quorum.ts';
import type { Replica } from '../state/replica.ts';
import type { Entry, MonotonicMs } from '../state/types.ts';

/**
 * Decides whether a follower appends pulled entries. It must keep room for a compaction, or it could
 * never delete anything again. Only the entries that a commit needs here may use its reserve, and the
 * leader's admission limits those to remedies.
 */
export function admitPulledEntries(
  replica: Replica,
  entries: readonly Entry[],
  now: MonotonicMs,
): boolean {
  const { disk, ownFact } = replica;
  if (ownFact.diskRoom === undefined) return true;
  const bytes = totalEntryBytes(entries);
  const unpersistedBytes = disk.unpersisted.reduce((sum, write) => sum + write.bytes, 0);
  const neededBytes = copiesPerEntry * (bytes + unpersistedBytes);
  if (neededBytes >= ownFact.diskRoom.roomBytes) {
    if (canOthersCommit(replica, neededBytes, now)) return false;
    if (!isAwaitedByLeader(replica, entries)) return tryOverdraft(replica, bytes);
  }
  disk.overdraftBytes = 0;
  return true;
}

/** Each of these voters has more room than we have, so two followers never wait for each other. */
function canOthersCommit(replica: Replica, neededBytes: number, now: MonotonicMs): boolean {
  const ableVoters = getLiveVoters(replica, now).filter(
    ({ diskRoom }) => diskRoom === undefined || diskRoom.roomBytes > neededBytes,
  );
  return isQuorum(replica.config, new Set(ableVoters.map(({ owner }) => owner)));
}

const isAwaitedByLeader = (
  { config, identity, pendingCommit }: Replica,
  [firstEntry]: readonly Entry[],
): boolean =>
  (firstEntry?.index ?? 0) > pendingCommit.index &&
  getVoters(config).some(({ id }) => id === identity.id);

/** Admits a short backlog. A long one would use up the reserve before this server is of any help. */
function tryOverdraft({ disk }: Replica, bytes: number): boolean {
  if (disk.overdraftBytes + bytes > disk.reserveBytes / 2) return false;
  disk.overdraftBytes += bytes;
  return true;
}
