import { isSuccessor } from '../../common/cluster-lineage.ts';
import type { Member } from '../../consensus/state/types.ts';

/** Identifies the target cluster in a request. `clusterId` is empty until it is known. */
export type NamedCluster = { readonly clusterName: string; readonly clusterId: string };

type ReportedMember = Pick<Member, 'directoryId'> & { readonly id: string };
type Report = { readonly clusterId: string; readonly members: readonly ReportedMember[] };

/**
 * Determines the cluster ID by majority among the configured servers. The first response is not
 * enough: a misconfigured address may lead to another cluster with the same name. A cluster that has
 * replaced the majority's wins with a single server.
 */
export class ClusterIdentity {
  readonly #clusterName: string;
  readonly #reports = new Map<string, Report>();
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

  /** Records the cluster ID that a server reported, and its cluster's members if it named them. */
  record(server: string, clusterId: string, members: readonly ReportedMember[] = []): void {
    this.#reports.set(server, { clusterId, members });
  }

  /**
   * Adopts the cluster ID that most of `voters` reported, or else its newest successor at any of
   * `servers`. Returns true if the adopted ID changed.
   */
  decide(voters: readonly string[], isFinal: boolean, servers = voters): boolean {
    for (const server of this.#reports.keys()) {
      if (!servers.includes(server)) this.#reports.delete(server);
    }
    const previousId = this.#clusterId;
    this.#clusterId = this.#findNewestSuccessor(this.#elect(voters, isFinal));
    return this.#clusterId !== previousId;
  }

  #elect(voters: readonly string[], isFinal: boolean): string {
    const votes = new Map<string, number>();
    for (const [server, { clusterId }] of this.#reports) {
      if (voters.includes(server)) votes.set(clusterId, (votes.get(clusterId) ?? 0) + 1);
    }
    const [mostReported] = [...votes].sort(([, a], [, b]) => b - a);
    if (mostReported === undefined) return this.#clusterId;
    const isMajority = mostReported[1] > voters.length / 2;
    // If no cluster ID is known and all requests have finished, the most common ID wins. Replacing
    // a known ID takes a majority of the servers.
    return isMajority || (isFinal && !this.isKnown) ? mostReported[0] : this.#clusterId;
  }

  #findNewestSuccessor(electedId: string): string {
    let newestId = electedId;
    for (const [server, { clusterId }] of this.#reports) {
      if (!isSuccessor(clusterId, newestId)) continue;
      // A copy of the cluster may run at the mistyped address of a new member.
      if (this.#isJoining(server, electedId)) this.#reports.delete(server);
      else newestId = clusterId;
    }
    return newestId;
  }

  #isJoining(server: string, clusterId: string): boolean {
    return [...this.#reports.values()].some(
      report =>
        report.clusterId === clusterId &&
        report.members.some(({ id, directoryId }) => id === server && directoryId === undefined),
    );
  }
}
