import type { ClusterEvent } from './cluster-event.ts';

/*
 * The messages of dump.txt, in the vocabulary of classic Raft with leader leases. External programs
 * match these exact strings, so do not reword them.
 */

/** Returns the first number in a server's name, or the whole name if it has no digits. */
export const getNodeNumber = (server: string): string => /\d+/.exec(server)?.[0] ?? server;

/** Returns the dump.txt lines for an event on server `serverId`. Most events have none. */
function toDumpLines(event: ClusterEvent, serverId: string): readonly string[] {
  const nodeNumber = getNodeNumber(serverId);
  switch (event.type) {
    case 'roundStarted':
      return [`Leader ${nodeNumber} sending heartbeat & Renewing Lease`];
    case 'steppedDown':
      return event.reason === 'noQuorum'
        ? [
            `Leader ${nodeNumber} lease renewal failed. Stepping Down.`,
            `${nodeNumber} Stepping down`,
          ]
        : [`${nodeNumber} Stepping down`];
    case 'waitingForOldLease':
      return ['New Leader waiting for Old Leader Lease to timeout.'];
    case 'preVoteStarted':
      return [`Node ${nodeNumber} election timer timed out, Starting election.`];
    case 'electionWon':
      return [`Node ${nodeNumber} became the leader for term ${event.term}.`];
    case 'peerLost':
      return [`Error occurred while sending RPC to Node ${getNodeNumber(event.peer)}.`];
    case 'requestReceived':
      return [`Node ${nodeNumber} (leader) received an ${event.operation} request.`];
    case 'entryApplied': {
      const { operation, isLeader } = event;
      const subject = `Node ${nodeNumber} (${isLeader ? 'leader' : 'follower'})`;
      return [`${subject} committed the entry ${operation} to the state machine.`];
    }
    case 'pulled':
      return [`Node ${nodeNumber} accepted AppendEntries RPC from ${getNodeNumber(event.source)}.`];
    case 'truncationRefused':
    case 'pullRefused':
      return [`Node ${nodeNumber} rejected AppendEntries RPC from ${getNodeNumber(event.source)}.`];
    case 'voteGranted':
      return [`Vote granted for Node ${getNodeNumber(event.candidate)} in term ${event.term}.`];
    case 'voteDenied':
      return [`Vote denied for Node ${getNodeNumber(event.candidate)} in term ${event.term}.`];
    default:
      return [];
  }
}

/**
 * Converts a server's events to dump.txt lines in the order that the format requires: the election
 * winner waits for the old lease, becomes leader, then renews its own lease. In this implementation
 * the winner leads immediately and only delays commits, so "became the leader" is deferred.
 */
export class DumpFormatter {
  readonly #serverId: string;
  /** The "became the leader" line, deferred until the old lease is known to have expired. */
  #deferredLines: readonly string[] = [];
  #isAwaitingOldLease = false;

  constructor(serverId: string) {
    this.#serverId = serverId;
  }

  /** Returns the lines to write for this event, including deferred lines that are now due. */
  format(event: ClusterEvent): readonly string[] {
    const lines = toDumpLines(event, this.#serverId);
    switch (event.type) {
      case 'electionWon':
        this.#deferredLines = lines;
        return [];
      case 'waitingForOldLease':
        this.#isAwaitingOldLease = true;
        return lines;
      case 'oldLeaseOver':
        this.#isAwaitingOldLease = false;
        return this.flush();
      case 'roundStarted':
        return this.#isAwaitingOldLease ? [] : [...this.flush(), ...lines];
      case 'steppedDown':
        this.#isAwaitingOldLease = false;
        this.#deferredLines = [];
        return lines;
      default:
        return [...this.flush(), ...lines];
    }
  }

  /**
   * Returns and clears the deferred lines, unless the leader is still waiting for the old lease.
   */
  flush(): readonly string[] {
    if (this.#isAwaitingOldLease) return [];
    const deferredLines = this.#deferredLines;
    this.#deferredLines = [];
    return deferredLines;
  }
}
