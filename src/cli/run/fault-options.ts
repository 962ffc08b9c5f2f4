import { StartupError } from '../../common/errors/startup-error.ts';
import type { Troubles } from '../../transport/peer/fault-injection.ts';

const badLinks = 'RAFT_UNRELIABLE_RPC';
const moreElections = 'RAFT_FORCE_MORE_REELECTION';

/** What the environment asks for; undefined: all shall go well. */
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

/** So that nobody who has forgotten it looks for the fault elsewhere. */
export const sentenceOf = ({ hasBadLinks, hasMoreElections }: Troubles): string =>
  [
    ...(hasBadLinks ? [`a tenth of its messages is lost, a tenth is late (${badLinks})`] : []),
    ...(hasMoreElections ? [`it is silenced while it leads (${moreElections})`] : []),
  ].join('; ');
