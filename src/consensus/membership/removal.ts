import { lastPosition } from '../state/log.ts';
import { compareConfigIds, comparePositions } from '../state/position.ts';
import { findMember, getVoters, isMember, isQuorum } from '../state/quorum.ts';
import type { Replica } from '../state/replica.ts';
import { emit, type StepContext } from '../state/step-context.ts';
import type { Config, Fact, Position } from '../state/types.ts';

/*
 * Shuts down a server that its newest configuration no longer includes. It cannot stop immediately:
 * the leader may have been deposed before that configuration reached any other server, in which
 * case the next leader still needs this one.
 */

/** Runs every heartbeat to start, cancel or complete this server's removal. */
export function advanceRemoval(replica: Replica, step: StepContext): void {
  const { config, identity } = replica;
  const removalState = replica.departure.state;
  if (config === undefined) {
    if (removalState === 'done') reportEarlierRemoval(replica, step);
    return;
  }
  if (isMember(config, identity)) {
    if (removalState === 'awaited') emit(step, { type: 'namedAgain' });
    replica.departure.state = 'none';
    return;
  }
  const isReplaced = findMember(config, identity.id) !== undefined;
  if (removalState === 'none') {
    replica.departure.state = 'awaited';
    emit(step, { type: 'notNamed', isReplaced, voters: getVoters(config).map(({ id }) => id) });
  }
  if (removalState === 'done' || !canStopSafely(replica, config)) return;
  replica.departure.state = 'done';
  // Persist the removal: after a restart, the servers that could confirm it may be gone.
  step.effects.push({ type: 'remember', what: { isDeparted: true } });
  emit(step, { type: 'removed', isReplaced });
  step.effects.push({ type: 'removed' });
}

/** Logs once that this server was removed before its last restart. */
function reportEarlierRemoval(replica: Replica, step: StepContext): void {
  if (!replica.newcomer.isWaitingReported) emit(step, { type: 'leftBefore' });
  replica.newcomer.isWaitingReported = true;
}

/**
 * Clears the persisted removal. Call it before adopting a configuration that adds this server
 * again.
 */
export function clearRemoval(replica: Replica, step: StepContext): void {
  if (replica.departure.state !== 'done') return;
  replica.departure.state = 'none';
  step.effects.push({ type: 'remember', what: { isDeparted: false } });
}

/**
 * Whether this server can safely stop. A quorum of voters must have the configuration in its own
 * term, so that no older one can elect a leader, and must durably hold every entry that this server
 * may have helped to commit.
 */
function canStopSafely({ facts, log }: Replica, config: Config): boolean {
  const lastLogPosition = lastPosition(log);
  const upToDateVoters = getVoters(config).filter(({ id, directoryId }) => {
    const fact = facts.get(id)?.fact;
    if (fact === undefined || fact.directoryId !== directoryId) return false;
    return hasConfigInTerm(config, fact) && coversLog(config, fact.durable, lastLogPosition);
  });
  return isQuorum(config, new Set(upToDateVoters.map(({ id }) => id)));
}

/** Whether a server's gossip shows that it has this configuration and is in the same term as it. */
export const hasConfigInTerm = ({ id }: Config, { term, configId }: Fact): boolean =>
  term === id.term && compareConfigIds(configId, id) === 0;

/**
 * Whether a peer whose log is durable up to `durable` has every committed entry of our log, which
 * ends at `lastLogPosition`. The peer must hold an entry of the configuration's term: by log
 * matching, it then also holds all entries committed in earlier terms.
 */
const coversLog = ({ id }: Config, durable: Position, lastLogPosition: Position): boolean =>
  durable.term === id.term && comparePositions(durable, lastLogPosition) >= 0;
