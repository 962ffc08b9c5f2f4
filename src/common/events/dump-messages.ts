import type { ClusterEvent } from './cluster-event.ts';

/*
 * The messages of dump.txt, in the vocabulary of classic Raft with leader leases. External programs
 * match these exact strings, so do not reword them.
 */

/** Returns the first number in a server's name, or the whole name if it has no digits. */
export const numberOf = (server: string): string => /\d+/.exec(server)?.[0] ?? server;

/** Returns the dump.txt lines for an event on server `self`. Most events have none. */
function sentencesOf(event: ClusterEvent, self: string): readonly string[] {
  const own = numberOf(self);
  switch (event.type) {
    case 'roundStarted':
      return [`Leader ${own} sending heartbeat & Renewing Lease`];
    case 'steppedDown':
      return event.reason === 'noQuorum'
        ? [`Leader ${own} lease renewal failed. Stepping Down.`, `${own} Stepping down`]
        : [`${own} Stepping down`];
    case 'waitingForOldLease':
      return ['New Leader waiting for Old Leader Lease to timeout.'];
    case 'preVoteStarted':
      return [`Node ${own} election timer timed out, Starting election.`];
    case 'electionWon':
      return [`Node ${own} became the leader for term ${event.term}.`];
    case 'peerLost':
      return [`Error occurred while sending RPC to Node ${numberOf(event.peer)}.`];
    case 'requestReceived':
      return [`Node ${own} (leader) received an ${event.operation} request.`];
    case 'entryApplied': {
      const { operation, isLeader } = event;
      const subject = `Node ${own} (${isLeader ? 'leader' : 'follower'})`;
      return [`${subject} committed the entry ${operation} to the state machine.`];
    }
    case 'pulled':
      return [`Node ${own} accepted AppendEntries RPC from ${numberOf(event.source)}.`];
    case 'truncationRefused':
    case 'pullRefused':
      return [`Node ${own} rejected AppendEntries RPC from ${numberOf(event.source)}.`];
    case 'voteGranted':
      return [`Vote granted for Node ${numberOf(event.candidate)} in term ${event.term}.`];
    case 'voteDenied':
      return [`Vote denied for Node ${numberOf(event.candidate)} in term ${event.term}.`];
    default:
      return [];
  }
}

/**
 * Converts a server's events to dump.txt lines in the order that the format requires: the election
 * winner waits for the old lease, becomes leader, then renews its own lease. In this implementation
 * the winner leads immediately and only delays commits, so "became the leader" is deferred.
 */
export class ProtocolSentences {
  readonly #self: string;
  /** The "became the leader" line, deferred until the old lease is known to have expired. */
  #won: readonly string[] = [];
  #isWaiting = false;

  constructor(self: string) {
    this.#self = self;
  }

  /** Returns the lines to write for this event, including deferred lines that are now due. */
  after(event: ClusterEvent): readonly string[] {
    const own = sentencesOf(event, this.#self);
    switch (event.type) {
      case 'electionWon':
        this.#won = own;
        return [];
      case 'waitingForOldLease':
        this.#isWaiting = true;
        return own;
      case 'oldLeaseOver':
        this.#isWaiting = false;
        return this.rest();
      case 'roundStarted':
        return this.#isWaiting ? [] : [...this.rest(), ...own];
      case 'steppedDown':
        this.#isWaiting = false;
        this.#won = [];
        return own;
      default:
        return [...this.rest(), ...own];
    }
  }

  /**
   * Returns and clears the deferred lines, unless the leader is still waiting for the old lease.
   */
  rest(): readonly string[] {
    if (this.#isWaiting) return [];
    const won = this.#won;
    this.#won = [];
    return won;
  }
}
