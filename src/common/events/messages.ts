import { quoteForShell } from '../shell-quote.ts';
import type { MemberChange, Position, Timing } from '../types.ts';
import type { ClusterEvent, SourceReason } from './cluster-event.ts';
import { describeTransferReason } from './transfer-reason.ts';

export type EventLevel = 'info' | 'warn' | 'error';
export type EventMessage = { readonly level: EventLevel; readonly text: string };

const sourceChosenReasons: Readonly<Record<SourceReason, string>> = {
  leader: 'it is the leader',
  leaderUnreachable: 'the leader cannot be reached directly',
  noLeader: 'there is no leader, and that server has newer entries',
  sourceSilent: 'the previous sync source stopped responding',
  sourceBehind: 'the previous sync source fell behind',
  cycle: 'the previous sync source formed a replication cycle',
  removed: 'the previous sync source was removed from the cluster',
  logCut: 'the previous sync source compacted the required entries',
  closer: 'it is the closest server with the required entries',
  fanOut: 'it has a free place in the replication tree',
};
const sourceDroppedReasons: Readonly<Record<SourceReason, string>> = {
  leader: 'the leader can be reached directly',
  leaderUnreachable: 'another server can reach the leader',
  fanOut: 'another server has a better place in the replication tree',
  noLeader: 'there is no leader',
  sourceSilent: 'it stopped responding',
  sourceBehind: 'it has no newer entries',
  cycle: 'replication cycle detected',
  removed: 'it was removed from the cluster',
  logCut: 'it compacted the required entries',
  closer: 'another server is closer',
};

const formatPosition = ({ term, index }: Position): string => `entry ${index} of term ${term}`;
const info = (text: string): EventMessage => ({ level: 'info', text });
const error = (text: string): EventMessage => ({ level: 'error', text });
const warn = (text: string): EventMessage => ({ level: 'warn', text });

type EventFormatters = {
  readonly [Type in ClusterEvent['type']]: (
    event: Extract<ClusterEvent, { type: Type }>,
  ) => EventMessage;
};

const eventFormatters: EventFormatters = {
  clusterFounded: ({ members }) => info(`joined the cluster with members ${members.join(', ')}`),
  clusterIdentified: ({ clusterId }) => info(`the cluster had no ID and was assigned ${clusterId}`),
  configUnrelated: () =>
    warn(
      'this server was removed while offline and all other members were replaced, so it ' +
        'cannot participate; to rejoin, delete its data, add it as a new server and restart ' +
        'it',
    ),
  implausible: ({ server, what }) =>
    warn(
      `dropped a message from ${server}: ${what}, which exceeds the sanity bounds; check ` +
        'that server for software or hardware faults',
    ),
  foreignCluster: event => warn(formatForeignCluster(event)),
  waitingForServers: ({ missing }) =>
    info(`waiting for ${missing.join(', ')} to bootstrap the cluster`),
  waitingToBeAdded: ({ by, id, address = 'HOST:PORT', staysNonVoter }) =>
    info(
      `waiting to be added: this server is not a member of the cluster of ${by}; run ` +
        `"gossip-raft member add ${id} ${quoteForShell(address)}${staysNonVoter ? ' --non-voter' : ''}". ` +
        'Servers apply only those edits of the configuration file that they see while they run',
    ),
  learnerAdded: ({ id }) => info(`${id} joined as a learner and will vote once it has caught up`),
  voterAdded: ({ id, voters }) => info(`${id} is now a voter; voters: ${voters.join(', ')}`),
  nonVoterAdded: ({ id }) => info(`${id} joined as a non-voter`),
  voterDemoted: ({ id, voters }) => info(`${id} is now a non-voter; voters: ${voters.join(', ')}`),
  memberGone: ({ id, voters }) => info(`${id} left the cluster; voters: ${voters.join(', ')}`),
  memberChangeAccepted: ({ change }) => info(formatMemberChange(change)),
  notNamed: ({ isReplaced, voters }) =>
    info(
      (isReplaced
        ? "this server's data directory is being replaced"
        : 'this server is being removed from the cluster') +
        `; it keeps running until a majority of ${voters.join(', ')} confirms the change`,
    ),
  namedAgain: () => info('this server remains a member: its removal was not committed'),
  removed: ({ isReplaced }) =>
    warn(
      isReplaced
        ? "the cluster replaced this server's data directory with another one; shutting down"
        : 'this server was removed from the cluster; shutting down',
    ),
  leftBefore: () =>
    info(
      'this server was removed from the cluster before this start; add it again to rejoin ' +
        'with its existing data',
    ),
  foreignDirectory: () =>
    warn(
      'this server cannot participate: it is registered with another data directory (this ' +
        'one was wiped); restore the old directory, or run "gossip-raft member replace"',
    ),
  preVoteStarted: ({ term }) => info(`no leader contact in term ${term}: starting pre-vote`),
  electionStarted: ({ term }) => info(`election started for term ${term}`),
  voteGranted: ({ candidate, term }) => info(`voted for ${candidate} in term ${term}`),
  voteDenied: ({ candidate, term }) => info(`denied vote to ${candidate} in term ${term}`),
  electionWon: ({ term }) => info(`election won: leader of term ${term}`),
  electionLost: ({ term, reason }) =>
    info(`election lost in term ${term}: ${electionLostReasons[reason]}`),
  leaderKnown: ({ leader, term }) => info(`${leader} leads term ${term}`),
  leaderLost: ({ leader, term }) => warn(`lost the leader ${leader} of term ${term}`),
  steppedDown: ({ term, reason }) =>
    warn(`no longer leader of term ${term}: ${stepDownReasons[reason]}`),
  waitingForOldLease: ({ waitMs }) =>
    info(`delaying commits for ${Math.ceil(waitMs)} ms until the previous leader's lease expires`),
  oldLeaseOver: () => info("the previous leader's lease has expired; commits can proceed"),
  roundStarted: () =>
    info('heartbeat sent; the leader lease is renewed once a majority acknowledges the heartbeat'),
  transferStarted: ({ to, reason }) =>
    info(`transferring the leadership to ${to}: ${describeTransferReason(reason)}`),
  transferCompleted: ({ from, to, reason }) =>
    info(`${from} handed over to ${to}: ${describeTransferReason(reason)}`),
  transferAbandoned: ({ to }) =>
    warn(`leadership transfer to ${to} timed out; this server remains the leader`),
  sourceChosen: ({ source, reason }) =>
    info(`pulls from ${source}: ${sourceChosenReasons[reason]}`),
  sourceDropped: ({ source, reason }) =>
    info(`no longer pulls from ${source}: ${sourceDroppedReasons[reason]}`),
  pulled: ({ source, count, last }) =>
    info(
      `pulled ${count} ${count === 1 ? 'entry' : 'entries'} from ${source}, ` +
        `up to ${formatPosition(last)}`,
    ),
  committed: ({ position, isLeader }) =>
    info(`${isLeader ? 'committed' : 'learned of the commit'} up to ${formatPosition(position)}`),
  truncated: ({ fromIndex, source }) =>
    warn(`truncated uncommitted entries from index ${fromIndex}: they conflict with ${source}`),
  truncationRefused: ({ fromIndex, source }) =>
    warn(`rejected sync source ${source}: its log conflicts with committed entry ${fromIndex}`),
  logLost: ({ heldBefore, last }) =>
    error(
      'log entries were lost: peers report that this server had persisted ' +
        `${formatPosition(heldBefore)}, but its log ends at ${formatPosition(last)}. It will not ` +
        'vote until it has caught up with a leader; check the disk',
    ),
  logRecovered: ({ position }) =>
    info(`log recovered up to ${formatPosition(position)}; this server can vote again`),
  repairStarted: ({ index, agreeing }) =>
    warn(
      `repair started: the state differs from that of ${agreeing.join(', ')} at index ${index}; ` +
        'until it is repaired, this server does not lead or serve reads, snapshots or backups',
    ),
  repairInstalled: ({ source, index }) =>
    info(`replaced the state with that of ${source} at index ${index}; comparing it again`),
  repairFinished: ({ index }) =>
    info(`repair finished: the state equals the majority's at index ${index}; serving again`),
  majorityLost: ({ lost }) =>
    error(
      `no leader can be elected safely: ${lost.join(', ')} lost log entries, and the other ` +
        'voters are not a majority. Restore the lost files, or create a new cluster from the ' +
        'most complete data directory (gossip-raft recover)',
    ),
  pullRefused: ({ source }) => info(`${source} has no entries that extend the local log`),
  requestReceived: ({ operation }) => info(`received ${operation}`),
  entryApplied: ({ operation }) => info(`applied ${operation}`),
  servicePlaced: event => info(`${formatPlacement(event)}: ${event.why}`),
  serviceStays: ({ service, why }) => warn(`service ${service} stays on its current node: ${why}`),
  serviceUpdateFailed: ({ deployment, service, action, why }) =>
    warn(
      `the update of ${service} in ${deployment} failed and is ${action === 'pause' ? 'paused' : 'being rolled back'}: ${why}`,
    ),
  serviceEnded: ({ service, node, why }) =>
    info(`ended ${service}${node === undefined ? '' : ` on ${node}`}: ${why}`),
  nodeLost: ({ node }) => warn(`lost node ${node}: rescheduling its services`),
  machineActivated: ({ machine, version }) =>
    info(`version ${version} of the state machine "${machine}" is active`),
  machineRemoved: ({ machine }) => info(`the state machine "${machine}" was removed`),
  machineWaiting: ({ why }) => info(why),
  machineStopped: ({ why }) => warn(`${why}; the call failed and changed nothing`),
  migrationTried: ({ machine, version }) =>
    info(`trying to migrate the state machine "${machine}" to version ${version}`),
  migrationFailed: ({ machine, version, why }) =>
    error(
      `cannot migrate the state machine "${machine}" to version ${version}, so the previous ` +
        `version stays active: ${why}`,
    ),
  machineDiverged: ({ machine, index, peers }) =>
    error(
      `the state machine "${machine}" has diverged from ${peers.join(', ')} at index ${index}: ` +
        'its commands are not deterministic, or the servers have different code',
    ),
  snapshotWanted: ({ source }) =>
    info(`log is too far behind: requesting a snapshot from ${source}`),
  snapshotInstalled: ({ position }) => info(`installed a snapshot at ${formatPosition(position)}`),
  timingDiffers: ({ peer, theirs, ours }) =>
    warn(
      `timing settings differ between ${peer} (${formatTiming(theirs)}) and this server ` +
        `(${formatTiming(ours)}); make them the same, then restart the servers one at a time`,
    ),
  processPaused: ({ durationMs }) => warn(`the process was paused or busy for ${durationMs} ms`),
  diskStalled: () => warn('disk writes have stalled'),
  diskRecovered: () => info('disk writes have resumed'),
  peerReached: ({ peer }) => info(`connected to ${peer}`),
  peerLost: ({ peer }) => warn(`no connection to ${peer}`),
};

const formatTiming = ({ heartbeatIntervalMs, electionTimeoutMs, leaseMs }: Timing): string =>
  `heartbeat ${heartbeatIntervalMs} ms, election ${electionTimeoutMs} ms, lease ${leaseMs} ms`;

type PlacementEvent = Extract<ClusterEvent, { type: 'servicePlaced' }>;

function formatPlacement({ service, from, to }: PlacementEvent): string {
  if (to === undefined) return `${service} is pending`;
  if (from === undefined) return `placed ${service} on ${to}`;
  return from === to
    ? `started ${service} again on ${to}`
    : `moved ${service} from ${from} to ${to}`;
}

type ForeignClusterEvent = Extract<ClusterEvent, { type: 'foreignCluster' }>;

function formatForeignCluster({
  server,
  clusterId,
  address,
  isAnswer,
}: ForeignClusterEvent): string {
  const cluster = clusterId === undefined ? 'another cluster' : `the cluster ${clusterId}`;
  return isAnswer
    ? `the address of ${server}${address === undefined ? '' : `, ${address},`} now belongs ` +
        `to ${cluster} instead of this one: correct the port in the configuration file`
    : `dropped a message from ${server} of ${cluster}, which mistakes this server for a ` +
        'peer; correct the port in its configuration file, or stop it';
}

function formatMemberChange(change: MemberChange): string {
  switch (change.type) {
    case 'put':
      return `membership change accepted: add ${change.id} at ${change.address}`;
    case 'remove':
      return `membership change accepted: remove ${change.id}`;
    case 'replace':
      return `membership change accepted: replace the data directory of ${change.id}`;
    case 'setVoter':
      return `membership change accepted: make ${change.id} a ${change.isVoter ? 'voter' : 'non-voter'}`;
  }
}

const stepDownReasons = {
  noQuorum: 'lost contact with the majority',
  diverged: "its state differs from the majority's",
  fruitless: 'replication stalled although followers receive heartbeats',
  newerTerm: 'there is a newer term',
  transferred: 'transferred the leadership',
  recovering: 'local log entries were lost',
} as const;

const electionLostReasons = {
  anotherLeader: 'another server is the leader',
  newerTerm: 'there is a newer term',
  newerConfig: 'the cluster membership changed',
  diverged: "its state differs from the majority's",
  noMajority: 'this server did not receive a majority of the votes',
  recovering: 'local log entries were lost',
} as const;

/** Returns the log level and message for an event. */
export function toEventMessage<Type extends ClusterEvent['type']>(
  event: Extract<ClusterEvent, { type: Type }>,
): EventMessage {
  const format = eventFormatters[event.type] as (event: ClusterEvent) => EventMessage;
  return format(event);
}
