import { assert, unreachable } from '../../common/assert.ts';
import { type ClusterReference, isSameCluster } from '../../consensus/state/cluster-identity.ts';
import type { ClusterId, NodeId, RequestResult } from '../../consensus/state/types.ts';
import type { AdmissionRejection } from '../../host/core/admission.ts';
import {
  notLeaderRejection as hostNotLeader,
  type ReadRejection,
} from '../../host/core/rejection.ts';
import { checkUpgrade } from '../../host/core/upgrading.ts';
import type { Refusal } from '../../transport/generated/gossipraft/Refusal.ts';
import type { Refused } from '../../transport/generated/gossipraft/Refused.ts';
import type { ServerContext } from '../core/server-context.ts';
import type { ClusterRequest } from './handlers.ts';

const retryAfterMs = 100;

/** Builds the reply for a rejected request. A rejected request had no effect. */
export const createRefusal = (reason: Refusal, detail: string, leader?: NodeId): Refused => ({
  reason,
  detail,
  retryAfterMs,
  ...(leader === undefined ? {} : { leader }),
});

const readRefusalReasons = {
  notLeader: 'REFUSAL_NOT_LEADER',
  tooStale: 'REFUSAL_TOO_STALE',
  overloaded: 'REFUSAL_OVERLOADED',
  future: 'REFUSAL_FUTURE',
  forgotten: 'REFUSAL_FORGOTTEN',
  tooLarge: 'REFUSAL_TOO_LARGE',
  unreadable: 'REFUSAL_UNREADABLE',
  level: 'REFUSAL_LEVEL',
  restored: 'REFUSAL_RESTORED',
  denied: 'REFUSAL_PERMISSION_DENIED',
} as const satisfies Readonly<Record<ReadRejection['reason'], Refusal>>;

/** Converts the rejection of a read to its wire form. */
export const hostRejectionToRefusal = ({
  reason,
  detail,
  leader,
  oldest,
  options,
}: ReadRejection): Refused => ({
  ...createRefusal(readRefusalReasons[reason], detail, leader),
  ...(oldest === undefined ? {} : { oldest }),
  ...(options === undefined ? {} : { options: [...options] }),
});

export const notLeaderRefusal = (leader: NodeId | undefined): Refused =>
  hostRejectionToRefusal(hostNotLeader(leader));

/** Rejects a request that is addressed to a different cluster. */
export function refuseIfWrongCluster(
  ownCluster: ClusterReference,
  request: ClusterRequest,
): Refused | undefined {
  const clusterId = (request.clusterId || undefined) as ClusterId | undefined;
  const requestedCluster = { clusterId, clusterName: request.clusterName };
  if (isSameCluster(ownCluster, requestedCluster)) return undefined;
  const detail = `this is the cluster ${formatCluster(ownCluster)}, not ${formatCluster(requestedCluster)}`;
  const refusal = createRefusal('REFUSAL_WRONG_CLUSTER', detail);
  return ownCluster.clusterId === undefined
    ? refusal
    : { ...refusal, clusterId: ownCluster.clusterId };
}

const formatCluster = ({ clusterId, clusterName }: ClusterReference): string =>
  JSON.stringify(clusterName.slice(0, 64)) +
  (clusterId === undefined ? '' : ` (${clusterId.slice(0, 64)})`);

const admissionReasons = {
  level: 'REFUSAL_LEVEL',
  // Clients treat this like a leadership transfer: they retry shortly.
  raising: 'REFUSAL_TRANSFERRING',
  tooCostly: 'REFUSAL_TOO_LARGE',
  diskFull: 'REFUSAL_DISK_FULL',
  idempotencyFull: 'REFUSAL_IDEMPOTENCY_FULL',
} as const satisfies Readonly<Record<AdmissionRejection['reason'], Refusal>>;

/** Converts an admission rejection to its wire form. */
export const admissionToRefusal = (
  rejection: AdmissionRejection | undefined,
): Refused | undefined =>
  rejection && {
    ...createRefusal(admissionReasons[rejection.reason], rejection.detail),
    transactions: [...rejection.indexes],
  };

/** Rejects writes on the leader until its state is served. */
export function refuseIfUpgrading(context: ServerContext): Refused | undefined {
  const refusal = context.host.view().role === 'leader' ? checkUpgrade(context) : undefined;
  return refusal && createRefusal(admissionReasons[refusal.reason], refusal.detail);
}

/**
 * Rejects writers while the leader replays its log. Their writes would time out behind the replay, and
 * lengthen it. Clients retry this reason.
 */
export function refuseIfReplaying({ host }: ServerContext): Refused | undefined {
  const { role, isReplaying, identity, appliedIndex, lastIndex } = host.view();
  if (role !== 'leader' || !isReplaying) return undefined;
  const detail = `the leader ${identity.id} is replaying its log, at entry ${appliedIndex} of ${lastIndex}`;
  return createRefusal('REFUSAL_TRANSFERRING', detail);
}

/** Converts a rejection of the consensus core to its wire form. */
export function coreRejectionToRefusal(result: RequestResult): Refused {
  assert(result.type === 'refused', 'the result from the consensus core must be a rejection');
  switch (result.reason) {
    case 'notLeader':
    case 'deposed':
      return notLeaderRefusal(result.leader);
    case 'transferring':
      return createRefusal('REFUSAL_TRANSFERRING', 'the leadership is being transferred');
    case 'overloaded':
      return createRefusal('REFUSAL_OVERLOADED', 'the leader has too much uncommitted data');
    case 'noTransfer':
      return createRefusal('REFUSAL_NO_TRANSFER', result.problem);
    case 'unsafeChange':
      return createRefusal('REFUSAL_UNSAFE', result.problem);
    default:
      return unreachable(result);
  }
}
