import { hasPredecessor } from '../../common/cluster-lineage.ts';
import { cacheLast } from '../../common/collections/cache-last.ts';
import { auditKey, restoreAction } from '../../machines/auth/audit.ts';
import { type AuthState, getAuthState } from '../../machines/auth/state.ts';
import { isJustRestored } from '../../machines/runtime/apply/restore-jump.ts';
import type { HostContext } from '../core/host-context.ts';

const endsWithRestore = cacheLast(
  ({ audit, revision }: AuthState) => audit.get(auditKey(revision))?.action === restoreAction,
);

/**
 * Whether a restored cluster has yet to repeat the revocations that its backup lacks. That lasts
 * while the restore is the last audit record, so all members agree, and a new leader continues.
 */
export function awaitsRevocations({
  host,
  applyLoop: { state },
}: Pick<HostContext, 'host' | 'applyLoop'>): boolean {
  const auth = getAuthState(state.states);
  if (auth.users.size === 0) return false;
  if (isJustRestored(state)) return true;
  // Release 0.10.0 repeats nothing, and may still lead a cluster that it has restored.
  return endsWithRestore(auth) && hasPredecessor(host.view().cluster.clusterId ?? '');
}
