import { assert } from '../../common/assert.ts';
import { transferBeforeRemoval } from '../election/leadership-transfer.ts';
import { startRound } from '../election/rounds.ts';
import { broadcastHeartbeat } from '../gossip/heartbeat.ts';
import { invalidateLease } from '../reads/leader-lease.ts';
import { getMatchIndex } from '../replication/commit.ts';
import { compareConfigIds } from '../state/position.ts';
import {
  getVoters,
  isDesiredVoter,
  isMembershipStable,
  isQuorum,
  quorumSize,
  reachedByQuorum,
} from '../state/quorum.ts';
import type { Replica } from '../state/replica.ts';
import type { LeaderState, MemberRequest } from '../state/replica-state.ts';
import { emit, respond, type StepContext } from '../state/step-context.ts';
import type { Config, Event, Member, MonotonicMs, NodeId, RequestResult } from '../state/types.ts';
import { chooseJoiners, hasMachines, supportsFeatureLevel } from './admission.ts';
import { installConfig } from './configuration.ts';
import { applyMemberChanges, diffVoters, type MemberChangeResult } from './member-changes.ts';
import { checkBudgets, pruneForcedJoiners, recordForcedJoiners } from './memory-admission.ts';
import { hasConfigInTerm } from './removal.ts';

/*
 * Membership changes. The leader moves toward the desired membership one voter at a time. The
 * configuration is not a log entry: it spreads by gossip, and the newest one wins (Schultz, Dardik,
 * Tripakis: MongoDB's logless reconfiguration).
 */

/** Limits queued membership requests, which would pile up on a leader that cannot make progress. */
const pendingRequestsMax = 64;

type ChangeMembersEvent = Extract<Event, { type: 'changeMembers' }>;

export function onChangeMembers(
  { leadership, leader }: Replica,
  step: StepContext,
  { id, changes }: ChangeMembersEvent,
): void {
  if (leadership === undefined) respond(step, id, { type: 'refused', reason: 'notLeader', leader });
  else if (leadership.memberRequests.length >= pendingRequestsMax) {
    const problem =
      'too many membership changes are pending; check that a majority of servers is up';
    respond(step, id, unsafeChangeRefusal(problem));
  } else leadership.memberRequests.push({ id, changes, configId: undefined });
}

const unsafeChangeRefusal = (problem: string): RequestResult => ({
  type: 'refused',
  reason: 'unsafeChange',
  problem,
});

/** Makes the next pending membership change once a majority has the current configuration. */
export function advanceMembership(replica: Replica, step: StepContext): void {
  const { leadership, config } = replica;
  if (leadership === undefined || config === undefined) return;
  if (isMembershipStable(config) && leadership.memberRequests.length === 0) return;
  if (!isConfigInstalled(replica, config)) return;
  completeInstalledRequests(leadership, step, config);
  const request = leadership.memberRequests.find(({ configId }) => configId === undefined);
  if (request !== undefined) processRequest(replica, step, config, leadership, request);
  else reconcileMembers(replica, step, config);
}

/**
 * Whether it is safe to create the next configuration. A majority of the current voters must have
 * this one in our term, so that no older one can elect a leader. Every entry committed under older
 * configurations must also be committed under this one.
 */
export function isConfigInstalled(replica: Replica, config: Config): boolean {
  const { term, commit, identity } = replica;
  if (config.id.term !== term || commit.term !== term) return false;
  const ackedBy = new Set<NodeId>([identity.id]);
  for (const { fact } of replica.facts.values()) {
    if (hasConfigInTerm(config, fact)) ackedBy.add(fact.owner);
  }
  if (!isQuorum(config, ackedBy)) return false;
  return reachedByQuorum(config, voter => getMatchIndex(replica, voter)) >= commit.index;
}

function completeInstalledRequests(
  leadership: LeaderState,
  step: StepContext,
  config: Config,
): void {
  const pendingRequests: MemberRequest[] = [];
  for (const request of leadership.memberRequests) {
    const { configId } = request;
    const isRequestInstalled = configId !== undefined && compareConfigIds(configId, config.id) <= 0;
    if (isRequestInstalled) respond(step, request.id, { type: 'membersAccepted' });
    else pendingRequests.push(request);
  }
  leadership.memberRequests = pendingRequests;
}

function processRequest(
  replica: Replica,
  step: StepContext,
  config: Config,
  leadership: LeaderState,
  request: MemberRequest,
): void {
  const otherRequests = leadership.memberRequests.filter(other => other !== request);
  const decision = evaluateRequest(replica, config, request, step.now);
  if (decision.type !== 'refused') recordForcedJoiners(replica, request.changes);
  if (decision.type !== 'changed') {
    pruneForcedJoiners(replica, config);
    leadership.memberRequests = otherRequests;
    respond(step, request.id, decision);
    return;
  }
  for (const change of request.changes) emit(step, { type: 'memberChangeAccepted', change });
  const { id } = installNextConfig(replica, step, config, decision.members);
  leadership.memberRequests = [...otherRequests, { ...request, configId: id }];
}

/** Returns the new member list, or the response if the request is refused or changes nothing. */
function evaluateRequest(
  replica: Replica,
  config: Config,
  { changes }: MemberRequest,
  now: MonotonicMs,
): Extract<MemberChangeResult, { type: 'changed' }> | RequestResult {
  const result = applyMemberChanges(config, changes, replica.identity.id);
  if (result.type === 'refused') return unsafeChangeRefusal(result.problem);
  const budgetProblem = checkBudgets(replica, config, changes, now);
  if (budgetProblem !== undefined) return unsafeChangeRefusal(budgetProblem);
  if (result.members === config.members) return { type: 'membersAccepted' };
  const problem = checkMajority(replica, result.members, now);
  return problem === undefined ? result : unsafeChangeRefusal(problem);
}

/** Returns an error message unless a majority is alive both now and after all pending changes. */
function checkMajority(
  replica: Replica,
  members: readonly Member[],
  now: MonotonicMs,
): string | undefined {
  const remainingMembers = members.filter(isDesiredVoter);
  // Count learners as alive, because they are promoted only after they catch up.
  const liveMembers = remainingMembers.filter(
    member => !member.isVoter || isAlive(replica, member, now),
  );
  const voters = members.filter(({ isVoter }) => isVoter);
  const liveVoters = voters.filter(member => isAlive(replica, member, now));
  const keepsMajority =
    liveMembers.length >= quorumSize(remainingMembers.length) &&
    liveVoters.length >= quorumSize(voters.length);
  if (keepsMajority) return undefined;
  const formatIds = (list: readonly Member[]): string =>
    list.map(({ id }) => id).join(', ') || 'none';
  return (
    `there would be no majority after this change (voters: ${formatIds(remainingMembers)}; ` +
    `reachable voters: ${formatIds(liveMembers.filter(isVotingMember))}); start the other servers first`
  );
}

const isVotingMember = ({ isVoter }: Member): boolean => isVoter;

function isAlive(replica: Replica, { id, directoryId }: Member, now: MonotonicMs): boolean {
  if (id === replica.identity.id) return true;
  const memberGossip = replica.facts.get(id);
  if (memberGossip === undefined || memberGossip.fact.directoryId !== directoryId) return false;
  // Slowness earns no extra time here: a change that counted on a dead voter could lose the majority.
  return now - memberGossip.writtenAt < replica.configuredTimings.electionTimeoutMs;
}

/** Makes at most one configuration change. No voter loses its vote before all learners vote. */
function reconcileMembers(replica: Replica, step: StepContext, config: Config): void {
  const hasChangedConfig =
    admitJoiners(replica, step, config) ||
    dropLeavingNonVoters(replica, step, config) ||
    promoteLearner(replica, step, config);
  if (!hasChangedConfig && !config.members.some(isLearner)) retireVoter(replica, step, config);
}

const isLearner = (member: Member): boolean => !member.isVoter && isDesiredVoter(member);

/** Lets added servers replicate once they appear, by recording their data directories. */
function admitJoiners(replica: Replica, step: StepContext, config: Config): boolean {
  const joiners = chooseJoiners(replica, config, step.now);
  if (joiners.length === 0) return false;
  const members = config.members.map(
    member => joiners.find(({ id }) => id === member.id) ?? member,
  );
  installNextConfig(replica, step, config, members);
  for (const { id, staysNonVoter } of joiners)
    emit(step, { type: staysNonVoter === true ? 'nonVoterAdded' : 'learnerAdded', id });
  return true;
}

/** Removes one leaving learner, and all leaving non-voters with it: no quorum changes. */
function dropLeavingNonVoters(replica: Replica, step: StepContext, config: Config): boolean {
  const leavingMembers = config.members
    .filter(({ isVoter, isLeaving }) => isLeaving && !isVoter)
    .filter(({ staysNonVoter }, index) => index === 0 || staysNonVoter === true);
  if (leavingMembers.length === 0) return false;
  removeMembers(replica, step, config, leavingMembers);
  return true;
}

function promoteLearner(replica: Replica, step: StepContext, config: Config): boolean {
  const learner = config.members.find(member => isLearner(member) && hasCaughtUp(replica, member));
  if (learner === undefined) return false;
  const members = replaceMember(config, learner, { ...learner, isVoter: true });
  if (!hasHealthyMajority(replica, members, step.now)) return false;
  const nextConfig = installNextConfig(replica, step, config, members);
  emit(step, { type: 'voterAdded', id: learner.id, voters: getVoterIds(nextConfig) });
  return true;
}

/**
 * Whether the member is in our term, is not replaying, and durably holds all entries committed as
 * of the last heartbeat.
 */
function hasCaughtUp(replica: Replica, { id, directoryId }: Member): boolean {
  const fact = replica.facts.get(id)?.fact;
  if (fact === undefined || directoryId === undefined || fact.directoryId !== directoryId) {
    return false;
  }
  if (!supportsFeatureLevel(replica, fact)) return false;
  if (!hasMachines(replica, fact)) return false;
  if (fact.isReplaying) return false;
  const isCurrentTerm = fact.term === replica.term && fact.durable.term === replica.term;
  return isCurrentTerm && fact.durable.index >= (replica.leadership?.catchUpIndex ?? 0);
}

/** Whether a majority of the voters in `members` is alive and caught up. */
function hasHealthyMajority(
  replica: Replica,
  members: readonly Member[],
  now: MonotonicMs,
): boolean {
  const voters = members.filter(isVotingMember);
  const healthyVoters = voters.filter(
    member =>
      member.id === replica.identity.id ||
      (isAlive(replica, member, now) && hasCaughtUp(replica, member)),
  );
  return healthyVoters.length >= quorumSize(voters.length);
}

/**
 * Removes or demotes one voter. Both shrink the voter set, so the same rules apply. The leader goes
 * last, and transfers leadership instead: only a voter may lead.
 */
function retireVoter(replica: Replica, step: StepContext, config: Config): void {
  const retiringVoters = getVoters(config).filter(voter => !isDesiredVoter(voter));
  const followers = retiringVoters.filter(({ id }) => id !== replica.identity.id);
  const voter = findLeastNeeded(replica, config, followers, step.now);
  if (voter === undefined) {
    if (retiringVoters.length > 0) transferBeforeRemoval(replica, step);
    return;
  }
  const members = replaceMember(config, voter, { ...voter, isVoter: false });
  if (!hasHealthyMajority(replica, members, step.now)) return;
  if (voter.isLeaving) {
    removeMembers(replica, step, config, [voter]);
    return;
  }
  const voters = getVoterIds(installNextConfig(replica, step, config, members));
  emit(step, { type: 'voterDemoted', id: voter.id, voters });
}

/**
 * Returns the voter that adds least to a majority, because the others may be needed to remove it.
 * One that has only just died still counts as alive, but lacks the current configuration.
 */
function findLeastNeeded(
  replica: Replica,
  config: Config,
  voters: readonly Member[],
  now: MonotonicMs,
): Member | undefined {
  const hasConfig = ({ id }: Member): boolean => {
    const fact = replica.facts.get(id)?.fact;
    return fact !== undefined && hasConfigInTerm(config, fact);
  };
  return (
    voters.find(voter => !isAlive(replica, voter, now)) ??
    voters.find(voter => !hasConfig(voter)) ??
    voters.find(voter => !hasCaughtUp(replica, voter)) ??
    voters[0]
  );
}

function removeMembers(
  replica: Replica,
  step: StepContext,
  config: Config,
  leavingMembers: readonly Member[],
): void {
  const remainingMembers = config.members.filter(member => !leavingMembers.includes(member));
  const voters = getVoterIds(installNextConfig(replica, step, config, remainingMembers));
  for (const { id } of leavingMembers) emit(step, { type: 'memberGone', id, voters });
}

const getVoterIds = (config: Config): NodeId[] => getVoters(config).map(({ id }) => id);

const replaceMember = ({ members }: Config, member: Member, replacement: Member): Member[] =>
  members.map(other => (other === member ? replacement : other));

/** Creates the next configuration, installs it locally and broadcasts it. */
function installNextConfig(
  replica: Replica,
  step: StepContext,
  config: Config,
  members: readonly Member[],
): Config {
  const { term } = replica;
  const nextConfig: Config = { ...config, id: { term, version: config.id.version + 1 }, members };
  // Otherwise quorums of the old and the new configuration might not overlap.
  assert(
    diffVoters(config, nextConfig).length <= 1,
    'I12: a configuration change must not add or remove more than one voter',
  );
  installConfig(replica, step, nextConfig);
  pruneForcedJoiners(replica, nextConfig);
  // Heartbeats acknowledged by the old voters do not give a lease under the new configuration.
  invalidateLease(replica);
  startRound(replica, step);
  broadcastHeartbeat(replica, step);
  return nextConfig;
}
