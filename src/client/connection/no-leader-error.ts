import { ClusterError } from '../../common/errors/cluster-error.ts';
import { quorumSize } from '../../consensus/state/quorum.ts';

/** What a search for the leader has shown. */
export type Search = {
  readonly leader: string | undefined;
  /** Servers that have answered, and those that have not. */
  readonly heard: readonly string[];
  readonly silent: readonly string[];
  /** One of them belongs to a cluster. */
  readonly isFounded: boolean;
};

/** What was asked of a client that is closed, or closed before it was done. */
export const closedError = (): ClusterError =>
  new ClusterError('noLeader', 'the client was closed');

/** Why nobody has done in time what only a leader can do. It has had no effect. */
export function absenceError(search: Search | undefined): ClusterError {
  if (search?.leader === undefined) return new ClusterError('noLeader', reasonOf(search));
  return new ClusterError('overloaded', `${search.leader} leads, and has not got to it in time`);
}

function reasonOf(search: Search | undefined): string {
  if (search === undefined) return 'no server has answered yet';
  const { heard, silent, isFounded } = search;
  const missing = silent.join(', ');
  if (heard.length === 0) return `no leader was found in time: none of ${missing} answers`;
  if (!isFounded) {
    const awaited = silent.length === 0 ? '' : `: it waits for ${missing}`;
    return `the cluster is not founded yet${awaited}`;
  }
  if (heard.length < quorumSize(heard.length + silent.length)) {
    return `no leader was found in time: no majority answers, without ${missing}`;
  }
  return `no leader was found in time: ${heard.join(', ')} answer, and no majority has elected one`;
}
