import { inFile, type Mutant, mutant } from './mutant.ts';

const adoption = 'consensus/membership/validate-config.ts';
const plausible = 'consensus/gossip/bounds-check.ts';

/** Mutants that make a server trust messages it should reject. */
export const identityMutants: readonly Mutant[] = [
  mutant(
    'a message from another cluster is accepted',
    inFile(
      'consensus/state/cluster-identity.ts',
      '    ? one.clusterId === two.clusterId\n    : one.clusterName === two.clusterName;',
      '    ? one.clusterName === two.clusterName\n    : one.clusterName === two.clusterName;',
    ),
  ),
  mutant(
    'a configuration from a non-member is accepted',
    inFile(
      adoption,
      "  if (!isMember(config, sender) && !isMember(own, sender)) return 'stranger';\n",
      '',
    ),
  ),
  mutant(
    'a configuration that shares no voter with the current one is adopted',
    inFile(
      adoption,
      "isMember(config, identity) || sharesVoter(own, config) ? undefined : 'unrelated'",
      "isMember(config, identity) || sharesVoter(own, own) ? undefined : 'unrelated'",
    ),
  ),
  mutant(
    'voters are identified by server ID without the directory ID',
    inFile(adoption, 'other.id === id && other.directoryId === directoryId', 'other.id === id'),
    inFile(
      adoption,
      "  if (!isMember(config, sender) && !isMember(own, sender)) return 'stranger';\n",
      '',
    ),
  ),
  mutant(
    'a member cannot rejoin if all its peers were replaced while it was offline',
    inFile(adoption, 'isMember(config, identity) || sharesVoter', 'sharesVoter'),
  ),
  mutant(
    'an arbitrarily large term increase is accepted',
    inFile(plausible, 'Math.min(countMax, term + leapMax)', 'Math.max(term, 2 ** 53)'),
  ),
  mutant(
    'a heartbeat reply with a future probe timestamp is accepted',
    inFile(plausible, "beyond(now, 'probeMs'", "beyond(countMax, 'probeMs'"),
  ),
];
