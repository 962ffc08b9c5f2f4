import type { ClusterId } from '../../common/types.ts';
import type { Config } from './facts.ts';

/** Identifies a cluster by its ID, or by its name while the ID is unknown. */
export type ClusterReference = {
  readonly clusterId: ClusterId | undefined;
  readonly clusterName: string;
};

/**
 * Compares cluster IDs. Falls back to names, which need not be unique, only if an ID is missing.
 */
export const isSameCluster = (a: ClusterReference, b: ClusterReference): boolean =>
  a.clusterId !== undefined && b.clusterId !== undefined
    ? a.clusterId === b.clusterId
    : a.clusterName === b.clusterName;

/**
 * Returns the cluster ID, deriving one for a configuration that has none. The derivation is
 * deterministic: two leaders may each assign an ID before either reaches a majority, and different
 * IDs would make their followers reject each other.
 */
export function deriveClusterId({ clusterId, members }: Config): ClusterId | undefined {
  if (clusterId !== undefined) return clusterId;
  const firstDirectoryId = members.find(
    ({ directoryId }) => directoryId !== undefined,
  )?.directoryId;
  return firstDirectoryId === undefined ? undefined : (`of-${firstDirectoryId}` as ClusterId);
}
