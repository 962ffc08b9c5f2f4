import { lastPosition } from '../../consensus/invariants.ts';
import type { Config } from '../../consensus/state/types.ts';
import type { SimulatedServer } from './server.ts';

/** Returns one line with the server's role, term, log positions and configuration. */
export function describeServer({ id, replica, appliedIndex, isPaused }: SimulatedServer): string {
  if (replica === undefined) return `${id} is down`;
  const { role, term, leader, vote, commit, log, durableIndex } = replica;
  const pull = replica.pulling.stream;
  const last = lastPosition(log);
  return (
    `${id} ${role}${isPaused ? ' (paused)' : ''} term ${term} vote ${vote} leader ${leader} ` +
    `last ${last.term}.${last.index} durable ${durableIndex} commit ${commit.term}.` +
    `${commit.index} applied ${appliedIndex} pulls ${pull?.path.join(' < ')} ` +
    `config ${formatConfig(replica.config)}`
  );
}

/** Formats as `2.5: n0 (n1) -n2 (n3)*`: n1 is a learner, n2 is leaving, and n3 is a non-voter. */
function formatConfig(config: Config | undefined): string {
  if (config === undefined) return 'none';
  const members = config.members.map(({ id, isVoter, isLeaving, staysNonVoter }) => {
    const name = `${isVoter ? id : `(${id})`}${staysNonVoter === true ? '*' : ''}`;
    return isLeaving ? `-${name}` : name;
  });
  return `${config.id.term}.${config.id.version}: ${members.join(' ')}`;
}
