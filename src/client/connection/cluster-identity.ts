/** Identifies the target cluster in a request. `clusterId` is empty until it is known. */
export type NamedCluster = { readonly clusterName: string; readonly clusterId: string };

/**
 * Determines the cluster ID by majority among the configured servers. The first response is not
 * enough: a misconfigured address may lead to another cluster with the same name.
 */
export class ClusterIdentity {
  readonly #clusterName: string;
  readonly #reportedIds = new Map<string, string>();
  #clusterId = '';

  constructor(clusterName: string) {
    this.#clusterName = clusterName;
  }

  get cluster(): NamedCluster {
    return { clusterName: this.#clusterName, clusterId: this.#clusterId };
  }

  get isKnown(): boolean {
    return this.#clusterId !== '';
  }

  /** Records the cluster ID that a server reported. */
  record(server: string, clusterId: string): void {
    this.#reportedIds.set(server, clusterId);
  }

  /**
   * Adopts the cluster ID that most of `servers` reported. Returns true if the adopted ID changed.
   */
  decide(servers: readonly string[], isFinal: boolean): boolean {
    for (const server of this.#reportedIds.keys()) {
      if (!servers.includes(server)) this.#reportedIds.delete(server);
    }
    const [mostReportedId] = [...this.#countVotes()].sort(([, a], [, b]) => b - a);
    if (mostReportedId === undefined || mostReportedId[0] === this.#clusterId) return false;
    const isMajority = mostReportedId[1] > servers.length / 2;
    // If no cluster ID is known and all requests have finished, the most common ID wins. Replacing
    // a known ID takes a majority of the servers.
    const hasEnoughVotes = isMajority || (isFinal && !this.isKnown);
    if (hasEnoughVotes) [this.#clusterId] = mostReportedId;
    return hasEnoughVotes;
  }

  #countVotes(): ReadonlyMap<string, number> {
    const votes = new Map<string, number>();
    for (const clusterId of this.#reportedIds.values()) {
      votes.set(clusterId, (votes.get(clusterId) ?? 0) + 1);
    }
    return votes;
  }
}
