import { assert } from '../../common/assert.ts';
import { retire } from '../election/leadership-transfer.ts';
import { startRound } from '../election/rounds.ts';
import { greetAll } from '../gossip/heartbeat.ts';
import { distrustLease } from '../reads/leader-lease.ts';
import { provenIndex } from '../replication/commit.ts';
import type { Fact } from '../state/facts.ts';
import { compareConfigIds } from '../state/position.ts';
import { isQuorum, isSteady, quorumSize, reachedByQuorum, votersOf } from '../state/quorum.ts';
import type { Replica } from '../state/replica.ts';
import type { Leadership, MemberRequest } from '../state/replica-state.ts';
import { answer, type Turn, tell } from '../state/step-context.ts';
import type { Config, Event, Member, MonotonicMs, NodeId, RequestAnswer } from '../state/types.ts';
import { installConfig } from './configuration.ts';
import { type Changed, changedMembers, voterDifference } from './member-changes.ts';
import { livesIn } from './removal.ts';

/*
 * Membership changes. The leader moves toward the desired membership one voter at a time. The
 * configuration is not a log entry: it spreads by gossip, and the newest one wins (Schultz, Dardik,
 * Tripakis: MongoDB's logless reconfiguration).
 */

/** Limits queued membership requests, which would pile up on a leader that cannot make progress. */
const requestsMax = 64;

type ChangeMembers = Extract<Event, { type: 'changeMembers' }>;

export function onChangeMembers(
  { leadership, leader }: Replica,
  turn: Turn,
  { id, changes }: ChangeMembers,
): void {
  if (leadership === undefined) answer(turn, id, { type: 'refused', reason: 'notLeader', leader });
  else if (leadership.memberRequests.length >= requestsMax) {
    const problem =
      'too many membership changes are pending; check that a majority of servers is up';
    answer(turn, id, unsafe(problem));
  } else leadership.memberRequests.push({ id, changes, configId: undefined });
}

const unsafe = (problem: string): RequestAnswer => ({
  type: 'refused',
  reason: 'unsafeChange',
  problem,
});

/**
 * Takes the next step toward the desired membership once the current configuration is installed.
 */
export function advanceMembership(replica: Replica, turn: Turn): void {
  const { leadership, config } = replica;
  if (leadership === undefined || config === undefined) return;
  if (isSteady(config) && leadership.memberRequests.length === 0) return;
  if (!isInstalled(replica, config)) return;
  answerInstalled(leadership, turn, config);
  const request = leadership.memberRequests.find(({ configId }) => configId === undefined);
  if (request !== undefined) take(replica, turn, config, leadership, request);
  else walk(replica, turn, config);
}

/**
 * Whether it is safe to create the next configuration. A majority of the current voters must have
 * this one in our term, so that no older one can elect a leader. Every entry committed under older
 * configurations must also be committed under this one.
 */
export function isInstalled(replica: Replica, config: Config): boolean {
  const { term, commit, identity } = replica;
  if (config.id.term !== term || commit.term !== term) return false;
  const knowing = new Set<NodeId>([identity.id]);
  for (const { fact } of replica.facts.values()) {
    if (livesIn(config, fact)) knowing.add(fact.owner);
  }
  if (!isQuorum(config, knowing)) return false;
  return reachedByQuorum(config, voter => provenIndex(replica, voter)) >= commit.index;
}

function answerInstalled(leadership: Leadership, turn: Turn, config: Config): void {
  const waiting: MemberRequest[] = [];
  for (const request of leadership.memberRequests) {
    const { configId } = request;
    const isDone = configId !== undefined && compareConfigIds(configId, config.id) <= 0;
    if (isDone) answer(turn, request.id, { type: 'membersAccepted' });
    else waiting.push(request);
  }
  leadership.memberRequests = waiting;
}

function take(
  replica: Replica,
  turn: Turn,
  config: Config,
  leadership: Leadership,
  request: MemberRequest,
): void {
  const rest = leadership.memberRequests.filter(other => other !== request);
  const decision = decide(replica, config, request, turn.now);
  if (decision.type !== 'changed') {
    leadership.memberRequests = rest;
    answer(turn, request.id, decision);
    return;
  }
  for (const change of request.changes) tell(turn, { type: 'memberChangeAccepted', change });
  const { id } = makeConfig(replica, turn, config, decision.members);
  leadership.memberRequests = [...rest, { ...request, configId: id }];
}

/** Returns the new member list, or the response if the request is refused or changes nothing. */
function decide(
  replica: Replica,
  config: Config,
  { changes }: MemberRequest,
  now: MonotonicMs,
): Extract<Changed, { type: 'changed' }> | RequestAnswer {
  const changed = changedMembers(config, changes, replica.identity.id);
  if (changed.type === 'refused') return unsafe(changed.problem);
  if (changed.members === config.members) return { type: 'membersAccepted' };
  const problem = problemOf(replica, changed.members, now);
  return problem === undefined ? changed : unsafe(problem);
}

/** Returns an error message unless a majority is alive both now and after all pending changes. */
function problemOf(
  replica: Replica,
  members: readonly Member[],
  now: MonotonicMs,
): string | undefined {
  const staying = members.filter(({ isLeaving }) => !isLeaving);
  // Count non-voters as alive, because they are promoted only after they catch up.
  const alive = staying.filter(member => !member.isVoter || isAlive(replica, member, now));
  const voters = members.filter(({ isVoter }) => isVoter);
  const living = voters.filter(member => isAlive(replica, member, now));
  const isSafe =
    alive.length >= quorumSize(staying.length) && living.length >= quorumSize(voters.length);
  if (isSafe) return undefined;
  const names = (some: readonly Member[]): string => some.map(({ id }) => id).join(', ') || 'none';
  return (
    `there would be no majority: of ${names(staying)}, only ${names(alive.filter(isVoterNow))} ` +
    'can be reached; start the others first'
  );
}

const isVoterNow = ({ isVoter }: Member): boolean => isVoter;

function isAlive(replica: Replica, { id, directoryId }: Member, now: MonotonicMs): boolean {
  if (id === replica.identity.id) return true;
  const known = replica.facts.get(id);
  if (known === undefined || known.fact.directoryId !== directoryId) return false;
  return now - known.writtenAt < replica.timings.electionTimeoutMs;
}

/** Makes at most one configuration change. Voters are removed only after all new members vote. */
function walk(replica: Replica, turn: Turn, config: Config): void {
  const isDone =
    nameNewcomer(replica, turn, config) ||
    dropNonVoter(replica, turn, config) ||
    promoteLearner(replica, turn, config);
  if (isDone || config.members.some(({ isVoter, isLeaving }) => !isVoter && !isLeaving)) return;
  removeVoter(replica, turn, config);
}

/**
 * Makes an added server a learner once it appears, by recording its data directory. Its fact must
 * refer to the current configuration, or a stale fact could bring back a directory that has since
 * been replaced. A server that does not support the cluster's feature level must be upgraded first.
 */
function nameNewcomer(replica: Replica, turn: Turn, config: Config): boolean {
  for (const member of config.members) {
    if (member.directoryId !== undefined) continue;
    const fact = replica.facts.get(member.id)?.fact;
    const isHere = fact?.role === 'fresh' && compareConfigIds(fact.configId, config.id) === 0;
    if (!isHere || !isLevelKnown(replica, config) || !knowsCommands(replica, fact)) continue;
    const { directoryId } = fact;
    makeConfig(replica, turn, config, replaced(config, member, { ...member, directoryId }));
    tell(turn, { type: 'learnerAdded', id: member.id });
    return true;
  }
  return false;
}

/**
 * Whether the cluster's feature level is known for admitting a new server. Entries appended before
 * the server appeared may raise the level, so they must be applied first.
 */
function isLevelKnown({ leadership, log, appliedIndex }: Replica, { id }: Config): boolean {
  if (leadership === undefined) return false;
  if (leadership.newcomerAt?.version !== id.version) {
    leadership.newcomerAt = { version: id.version, index: log.lastIndex };
  }
  return appliedIndex >= leadership.newcomerAt.index;
}

function dropNonVoter(replica: Replica, turn: Turn, config: Config): boolean {
  const member = config.members.find(({ isVoter, isLeaving }) => isLeaving && !isVoter);
  if (member === undefined) return false;
  drop(replica, turn, config, member);
  return true;
}

function promoteLearner(replica: Replica, turn: Turn, config: Config): boolean {
  const learner = config.members.find(
    member => !member.isVoter && !member.isLeaving && hasCaughtUp(replica, member),
  );
  if (learner === undefined) return false;
  const members = replaced(config, learner, { ...learner, isVoter: true });
  if (!hasSoundMajority(replica, members, turn.now)) return false;
  const next = makeConfig(replica, turn, config, members);
  tell(turn, { type: 'voterAdded', id: learner.id, voters: votersOf(next).map(({ id }) => id) });
  return true;
}

/**
 * Whether the member is in our term and durably holds all entries committed as of the last
 * heartbeat.
 */
function hasCaughtUp(replica: Replica, { id, directoryId }: Member): boolean {
  const fact = replica.facts.get(id)?.fact;
  if (fact === undefined || directoryId === undefined || fact.directoryId !== directoryId) {
    return false;
  }
  if (!knowsCommands(replica, fact)) return false;
  const isOurs = fact.term === replica.term && fact.durable.term === replica.term;
  return isOurs && fact.durable.index >= (replica.leadership?.catchUpIndex ?? 0);
}

/**
 * Whether the server supports the feature level in use. If not, it would halt on an unknown
 * command.
 */
const knowsCommands = (replica: Replica, fact: Fact): boolean =>
  fact.commandLevel >= replica.commandLevel;

/** Whether a majority of the voters in `members` is alive and caught up. */
function hasSoundMajority(replica: Replica, members: readonly Member[], now: MonotonicMs): boolean {
  const voters = members.filter(isVoterNow);
  const sound = voters.filter(
    member =>
      member.id === replica.identity.id ||
      (isAlive(replica, member, now) && hasCaughtUp(replica, member)),
  );
  return sound.length >= quorumSize(voters.length);
}

function removeVoter(replica: Replica, turn: Turn, config: Config): void {
  const leaving = config.members.filter(({ isLeaving }) => isLeaving);
  const other = leaving.find(({ id }) => id !== replica.identity.id);
  if (other === undefined) {
    if (leaving.length > 0) retire(replica, turn);
    return;
  }
  const rest = config.members.filter(member => member !== other);
  if (hasSoundMajority(replica, rest, turn.now)) drop(replica, turn, config, other);
}

function drop(replica: Replica, turn: Turn, config: Config, member: Member): void {
  const rest = config.members.filter(other => other !== member);
  const next = makeConfig(replica, turn, config, rest);
  tell(turn, { type: 'memberGone', id: member.id, voters: votersOf(next).map(({ id }) => id) });
}

const replaced = ({ members }: Config, member: Member, by: Member): Member[] =>
  members.map(other => (other === member ? by : other));

/** Creates the next configuration, installs it locally and broadcasts it. */
function makeConfig(
  replica: Replica,
  turn: Turn,
  config: Config,
  members: readonly Member[],
): Config {
  const { term } = replica;
  const next: Config = { ...config, id: { term, version: config.id.version + 1 }, members };
  // Otherwise quorums of the old and the new configuration might not overlap.
  assert(voterDifference(config, next).length <= 1, 'I12: at most one voter changes at a time');
  installConfig(replica, turn, next);
  // Rounds confirmed by the old voters do not establish a lease under the new configuration.
  distrustLease(replica);
  startRound(replica, turn);
  greetAll(replica, turn);
  return next;
}
