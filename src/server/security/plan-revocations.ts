import { restoreAction } from '../../machines/auth/audit.ts';
import type { AuthState } from '../../machines/auth/state.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import { createToken } from '../../security/token.ts';

/** A transaction holds 1000 operations, and each revocation scans the users and tokens. */
const revocationsPerEntryMax = 200;
/**
 * A temporary admin. No change may revoke the last valid admin token, but a backup's last one may
 * have been replaced since. The leader discards the secret of the stand-in's token, which expires
 * at once.
 */
const standIn = 'gossip-raft.restore';

const record = (action: string): Operation => ({ op: 'auth.record', author: 'leader', action });

/**
 * Returns the next entry with which the leader of a restored cluster repeats `revocations`. Every
 * entry but the last ends with another record of the restore, so that no server serves in between.
 */
export function planRevocations(
  { users }: AuthState,
  revocations: readonly Operation[],
  needsStandIn: boolean,
): Operation[] {
  if (revocations.length === 0) {
    const removal = { op: 'auth.removeUser', name: standIn } as const;
    return [...(users.has(standIn) ? [removal] : []), record('REVOCATIONS REPEATED')];
  }
  const { id, hash } = createToken();
  const addition: Operation[] = [
    { op: 'auth.addUser', name: standIn, roles: ['admin'] },
    { op: 'auth.createToken', id, hash, user: standIn, label: '', ttlMs: 1 },
  ];
  return [
    ...(needsStandIn ? addition : []),
    ...revocations.slice(0, revocationsPerEntryMax),
    record(restoreAction),
  ];
}
