import { lastPosition } from '../state/log.ts';
import { compareConfigIds, comparePositions } from '../state/position.ts';
import { isMember, isQuorum, memberOf, votersOf } from '../state/quorum.ts';
import type { Replica } from '../state/replica.ts';
import { type Turn, tell } from '../state/step-context.ts';
import type { Config, Fact, Position } from '../state/types.ts';

/*
 * Shuts down a server that its newest configuration no longer includes. It cannot stop immediately:
 * the leader may have been deposed before that configuration reached any other server, in which
 * case the next leader still needs this one.
 */

/** Runs every heartbeat to start, cancel or complete this server's removal. */
export function considerDeparture(replica: Replica, turn: Turn): void {
  const { config, identity } = replica;
  const departure = replica.departure.state;
  if (config === undefined) {
    if (departure === 'done') tellThatItLeft(replica, turn);
    return;
  }
  if (isMember(config, identity)) {
    if (departure === 'awaited') tell(turn, { type: 'namedAgain' });
    replica.departure.state = 'none';
    return;
  }
  const isReplaced = memberOf(config, identity.id) !== undefined;
  if (departure === 'none') {
    replica.departure.state = 'awaited';
    tell(turn, { type: 'notNamed', isReplaced, voters: votersOf(config).map(({ id }) => id) });
  }
  if (departure === 'done' || !isDispensable(replica, config)) return;
  replica.departure.state = 'done';
  // Persist the removal: after a restart, the servers that could confirm it may be gone.
  turn.effects.push({ type: 'remember', what: { isDeparted: true } });
  tell(turn, { type: 'removed', isReplaced });
  turn.effects.push({ type: 'removed' });
}

/** Logs once that this server was removed before its last restart. */
function tellThatItLeft(replica: Replica, turn: Turn): void {
  if (!replica.newcomer.isWaitingTold) tell(turn, { type: 'leftBefore' });
  replica.newcomer.isWaitingTold = true;
}

/**
 * Clears the persisted removal. Call it before adopting a configuration that adds this server
 * again.
 */
export function endDeparture(replica: Replica, turn: Turn): void {
  if (replica.departure.state !== 'done') return;
  replica.departure.state = 'none';
  turn.effects.push({ type: 'remember', what: { isDeparted: false } });
}

/**
 * Whether this server can safely stop. A quorum of voters must have the configuration in its own
 * term, so that no older one can elect a leader, and must durably hold every entry that this server
 * may have helped to commit.
 */
function isDispensable({ facts, log }: Replica, config: Config): boolean {
  const last = lastPosition(log);
  const independent = votersOf(config).filter(({ id, directoryId }) => {
    const fact = facts.get(id)?.fact;
    if (fact === undefined || fact.directoryId !== directoryId) return false;
    return livesIn(config, fact) && covers(config, fact.durable, last);
  });
  return isQuorum(config, new Set(independent.map(({ id }) => id)));
}

/** Whether the fact's owner has exactly this configuration and is still in its term. */
export const livesIn = ({ id }: Config, { term, configId }: Fact): boolean =>
  term === id.term && compareConfigIds(configId, id) === 0;

/**
 * Whether a log that is durable up to `durable` has all committed entries up to `last`. Only a
 * term's leader writes its entries, so holding one implies holding everything committed earlier.
 */
const covers = ({ id }: Config, durable: Position, last: Position): boolean =>
  durable.term === id.term && comparePositions(durable, last) >= 0;
