import type { ClusterEvent } from '../../common/events/cluster-event.ts';
import type { MachineReport, MemberMachines } from './member-reports.ts';

/**
 * Compares this server's state hashes with those that its peers gossip. A verdict on a peer lasts
 * until both have reached the same checkpoint again.
 */
export class DivergenceDetector {
  readonly #emit: (event: ClusterEvent) => void;
  #peersByMachine: ReadonlyMap<string, readonly string[]> = new Map();

  constructor(emit: (event: ClusterEvent) => void) {
    this.#emit = emit;
  }

  /** The peers whose state differs from this server's, for each machine that has any. */
  get peersByMachine(): ReadonlyMap<string, readonly string[]> {
    return this.#peersByMachine;
  }

  compare(ownReports: readonly MachineReport[], peers: readonly MemberMachines[]): void {
    const peersByMachine = new Map<string, readonly string[]>();
    for (const { name, version, index, hash } of ownReports) {
      const known = this.#peersByMachine.get(name) ?? [];
      const differing = peers
        .filter(({ id, reports }) => {
          const theirs = reports.find(report => report.name === name && report.index === index);
          if (theirs === undefined) return known.includes(id);
          return theirs.hash !== hash || theirs.version !== version;
        })
        .map(({ id }) => id);
      if (differing.length > 0) peersByMachine.set(name, differing);
      if (differing.every(id => known.includes(id))) continue;
      this.#emit({ type: 'machineDiverged', machine: name, index, peers: differing });
    }
    this.#peersByMachine = peersByMachine;
  }
}
