import type { ClusterEvent } from '../../../src/common/events/cluster-event.ts';
import { DumpFormatter } from '../../../src/common/events/dump-messages.ts';
import type { NodeId, Term } from '../../../src/common/types.ts';

const term = 2 as Term;
const electionWon: ClusterEvent = { type: 'electionWon', term };
const leaseWait: ClusterEvent = { type: 'waitingForOldLease', waitMs: 400 };
const round: ClusterEvent = { type: 'roundStarted' };
const leaseExpired: ClusterEvent = { type: 'oldLeaseOver' };
const peerLost: ClusterEvent = { type: 'peerLost', peer: 'n2' as NodeId };
const steppedDown: ClusterEvent = { type: 'steppedDown', term, reason: 'newerTerm' };
const quorumLost: ClusterEvent = { type: 'steppedDown', term, reason: 'noQuorum' };

const leaseWaitLine = 'New Leader waiting for Old Leader Lease to timeout.';
const becameLeaderLine = 'Node 1 became the leader for term 2.';
const renewalLine = 'Leader 1 sending heartbeat & Renewing Lease';
const renewalFailedLine = 'Leader 1 lease renewal failed. Stepping Down.';
const stepsDown = '1 Stepping down';

/** Sequences of leadership events and the dump.txt lines expected for them. */
export const dumpCases: readonly {
  readonly title: string;
  readonly events: readonly ClusterEvent[];
  readonly lines: readonly string[];
}[] = [
  {
    title:
      'dump.txt shows a new leader waiting for the old lease, taking over and renewing its own lease',
    events: [electionWon, leaseWait, round, round, leaseExpired, round],
    lines: [leaseWaitLine, becameLeaderLine, renewalLine],
  },
  {
    title:
      'dump.txt does not show "became the leader" while the election winner is waiting for the old leader\'s lease',
    events: [electionWon, leaseWait, peerLost, leaseExpired],
    lines: [leaseWaitLine, 'Error occurred while sending RPC to Node 2.', becameLeaderLine],
  },
  {
    title:
      'an election winner is logged as leader immediately if there is no previous leader lease to wait for',
    events: [electionWon],
    lines: [becameLeaderLine],
  },
  {
    title: 'each heartbeat round logs a lease renewal',
    events: [electionWon, round, round],
    lines: [becameLeaderLine, renewalLine, renewalLine],
  },
  {
    title: 'an election winner deposed while waiting for the old lease is never logged as leader',
    events: [electionWon, leaseWait, round, steppedDown, round],
    lines: [leaseWaitLine, stepsDown, renewalLine],
  },
  {
    title: 'a leader that loses its quorum logs the failed renewal and the step-down',
    events: [electionWon, round, quorumLost],
    lines: [becameLeaderLine, renewalLine, renewalFailedLine, stepsDown],
  },
];

export function formatDump(events: readonly ClusterEvent[]): string[] {
  const formatter = new DumpFormatter('n1');
  return [...events.flatMap(event => formatter.format(event)), ...formatter.flush()];
}
