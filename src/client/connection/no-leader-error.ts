import { ClusterError } from '../../common/errors/cluster-error.ts';
import { quorumSize } from '../../consensus/state/quorum.ts';

/** The result of a search for the leader. */
export type LeaderSearch = {
  readonly leader: string | undefined;
  /** IDs of the servers that responded. */
  readonly responded: readonly string[];
  readonly silent: readonly string[];
  /** At least one responding server belongs to a bootstrapped cluster. */
  readonly isBootstrapped: boolean;
};

/** The error for a request that was made on, or interrupted by, a closed client. */
export const closedError = (): ClusterError =>
  new ClusterError('noLeader', 'the client was closed');

/** Explains why no leader served a request in time. The request had no effect. */
export function createNoLeaderError(
  search: LeaderSearch | undefined,
  connectFailure?: string,
): ClusterError {
  if (search?.leader === undefined)
    return new ClusterError('noLeader', appendCause(explainNoLeader(search), connectFailure));
  return new ClusterError('overloaded', `the leader ${search.leader} did not respond in time`);
}

export const appendCause = (message: string, cause: string | undefined): string =>
  cause === undefined ? message : `${message} (${cause})`;

function explainNoLeader(search: LeaderSearch | undefined): string {
  if (search === undefined) return 'no server has responded yet';
  const { responded, silent, isBootstrapped } = search;
  const unresponsiveNames = silent.join(', ');
  if (responded.length === 0)
    return `no leader was found in time: none of ${unresponsiveNames} responded`;
  if (!isBootstrapped) {
    const suffix = silent.length === 0 ? '' : `: waiting for ${unresponsiveNames}`;
    return `the cluster is not bootstrapped yet${suffix}`;
  }
  if (responded.length < quorumSize(responded.length + silent.length)) {
    return `no leader was found in time: no quorum, cannot reach ${unresponsiveNames}`;
  }
  return `no leader was found in time: ${responded.join(', ')} responded but have not elected one`;
}
