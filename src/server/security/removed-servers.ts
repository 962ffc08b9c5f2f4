import { cacheLast } from '../../common/collections/cache-last.ts';
import type { NodeId } from '../../common/types.ts';
import { findMember } from '../../consensus/state/quorum.ts';
import type { HostContext } from '../../host/core/host-context.ts';
import { type AuthState, getAuthState, listValues } from '../../machines/auth/state.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import {
  createRemovalRecord,
  findRemovalMs,
  parseRemovals,
} from '../../security/removal-record.ts';

/** The retries of a refused removal share a record for this long, or they would fill the table. */
const retryWindowMs = 10 * 60_000;

const parseRecords = (records: AuthState['certificates'], isRevoked: boolean) =>
  parseRemovals(listValues(records).flatMap(r => (r.isRevoked === isRevoked ? r.serial : [])));

/** Returns the removals that have taken effect. */
export const getRemovals = cacheLast((records: AuthState['certificates']) =>
  parseRecords(records, true),
);

/**
 * Returns the operations that register a removal record for each of these members. Like a
 * certificate, a record is revoked only once the member's data directory has left, so a refused
 * removal cuts no member off.
 */
export function planRemovalRecords(
  { host, applyLoop }: Pick<HostContext, 'host' | 'applyLoop'>,
  names: readonly NodeId[],
): Operation[] {
  const { newestConfig, cluster } = host.view();
  const pending = parseRecords(getAuthState(applyLoop.state.states).certificates, false);
  const nowMs = host.wallNow();
  return names.flatMap(name => {
    const removed = findMember(newestConfig, name);
    const isRetry = Math.abs(nowMs - (findRemovalMs(pending, name) ?? 0)) < retryWindowMs;
    if (removed === undefined || isRetry) return [];
    const member = { clusterId: cluster.clusterId ?? '', directoryId: removed.directoryId ?? '' };
    return { op: 'auth.registerCertificate', ...createRemovalRecord(name, nowMs), member };
  });
}
