import { StartupError } from '../../common/errors/startup-error.ts';
import type { Troubles } from '../../transport/peer/fault-injection.ts';

const badLinks = 'RAFT_UNRELIABLE_RPC';
const moreElections = 'RAFT_FORCE_MORE_REELECTION';

/** Reads the fault injection variables. Returns undefined if none is enabled. */
export function wantedTroubles(environment: NodeJS.ProcessEnv): Troubles | undefined {
  const isOn = (name: string): boolean => {
    const value = environment[name] ?? '';
    if (value === '1') return true;
    if (value === '' || value === '0') return false;
    throw new StartupError(`${name} is "${value}", expected 1 or 0`);
  };
  const troubles = { hasBadLinks: isOn(badLinks), hasMoreElections: isOn(moreElections) };
  return troubles.hasBadLinks || troubles.hasMoreElections ? troubles : undefined;
}

/** Describes the enabled faults for a startup warning, in case they were left on by accident. */
export const sentenceOf = ({ hasBadLinks, hasMoreElections }: Troubles): string =>
  [
    ...(hasBadLinks ? [`10% of messages are dropped and 10% are delayed (${badLinks})`] : []),
    ...(hasMoreElections ? [`the leader is muted to force elections (${moreElections})`] : []),
  ].join('; ');
