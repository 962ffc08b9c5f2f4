import { getVoters, isMember } from '../state/quorum.ts';
import type { Replica } from '../state/replica.ts';
import type { Config, Identity } from '../state/types.ts';

/*
 * Decides whether to trust a received configuration. An adopted configuration is persisted and
 * defines all later quorums, so accepting a wrong one does permanent damage.
 */

export type Sender = Pick<Identity, 'id' | 'directoryId'>;

export type ConfigRejection =
  /** The new configuration is from another cluster, or neither it nor ours lists the sender. */
  | 'stranger'
  /** The new configuration shares no voter with ours and does not include this server. */
  | 'unrelated';

/**
 * Returns why a newer configuration must be rejected, or undefined if it can be trusted.
 *
 * It must descend from ours. Voters change one at a time, so consecutive configurations share
 * voters (compared by data directory, since names can be reused). A server that missed more changes
 * still accepts a configuration that includes it. Only a server that missed both its own removal
 * and the replacement of all other voters cannot verify the new configuration.
 */
export function checkConfig(
  { config: ownConfig, identity }: Pick<Replica, 'config' | 'identity'>,
  config: Config,
  sender: Sender,
): ConfigRejection | undefined {
  if (ownConfig === undefined) return isMember(config, sender) ? undefined : 'stranger';
  const haveClusterIds = ownConfig.clusterId !== undefined && config.clusterId !== undefined;
  if (haveClusterIds && ownConfig.clusterId !== config.clusterId) return 'stranger';
  if (!isMember(config, sender) && !isMember(ownConfig, sender)) return 'stranger';
  return isMember(config, identity) || sharesVoter(ownConfig, config) ? undefined : 'unrelated';
}

const sharesVoter = (a: Config, b: Config): boolean => {
  const voters = getVoters(b);
  return getVoters(a).some(({ id, directoryId }) =>
    voters.some(other => other.id === id && other.directoryId === directoryId),
  );
};
