import { inFile, type Mutant, mutant } from './mutant.ts';

const validateConfig = 'consensus/membership/validate-config.ts';
const boundsCheck = 'consensus/gossip/bounds-check.ts';

/** Mutants that make a server trust messages it should reject. */
export const identityMutants: readonly Mutant[] = [
  mutant(
    'a message from another cluster is accepted',
    inFile(
      'consensus/state/cluster-identity.ts',
      '    ? a.clusterId === b.clusterId\n    : a.clusterName === b.clusterName;',
      '    ? a.clusterName === b.clusterName\n    : a.clusterName === b.clusterName;',
    ),
  ),
  mutant(
    'a configuration from a non-member is accepted',
    inFile(
      validateConfig,
      "  if (!isMember(config, sender) && !isMember(ownConfig, sender)) return 'stranger';\n",
      '',
    ),
  ),
  mutant(
    'a configuration that shares no voter with the current one is adopted',
    inFile(
      validateConfig,
      "isMember(config, identity) || sharesVoter(ownConfig, config) ? undefined : 'unrelated'",
      "isMember(config, identity) || sharesVoter(ownConfig, ownConfig) ? undefined : 'unrelated'",
    ),
  ),
  mutant(
    'voters are identified by server ID without the directory ID',
    inFile(
      validateConfig,
      'other.id === id && other.directoryId === directoryId',
      'other.id === id',
    ),
    inFile(
      validateConfig,
      "  if (!isMember(config, sender) && !isMember(ownConfig, sender)) return 'stranger';\n",
      '',
    ),
  ),
  mutant(
    'a member cannot rejoin if all its peers were replaced while it was offline',
    inFile(validateConfig, 'isMember(config, identity) || sharesVoter', 'sharesVoter'),
  ),
  mutant(
    'an arbitrarily large term increase is accepted',
    inFile(boundsCheck, 'Math.min(counterMax, term + counterJumpMax)', 'Math.max(term, 2 ** 53)'),
  ),
  mutant(
    'a heartbeat reply with a future probe timestamp is accepted',
    inFile(boundsCheck, "checkLimit(now, 'probeMs'", "checkLimit(counterMax, 'probeMs'"),
  ),
];
