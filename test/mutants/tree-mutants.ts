import { inFile, type Mutant, withFocus } from './mutant.ts';

const treeMutant = withFocus('tree');
const tree = 'consensus/replication/tree.ts';
const pacing = 'consensus/replication/pacing.ts';
const contacts = 'consensus/gossip/contacts.ts';
const localHealth = 'consensus/gossip/local-health.ts';
const relay = 'consensus/gossip/relay.ts';

/** Mutants of bounded gossip and the replication tree. They break liveness or the cost bounds. */
export const treeMutants: readonly Mutant[] = [
  treeMutant(
    'a follower stays with a source that feeds too many',
    inFile(tree, '(isFull ? treeCosts.full : 0)', '(isFull ? -2 : 0)'),
  ),
  treeMutant(
    'a follower in a tree ignores the distance to its source',
    inFile(tree, 'isOutside = isDistant(replica, owner)', 'isOutside = false'),
  ),
  treeMutant(
    'a source keeps feeding a follower that has switched',
    inFile('consensus/replication/serve-entries.ts', ' || hasSwitchedSource(replica, puller)', ''),
  ),
  treeMutant(
    'position reports are forwarded one by one',
    inFile(
      'consensus/replication/update-position.ts',
      'pullers.size === 0 || !needsDeepQuorum',
      'pullers.size >= 0 || !needsDeepQuorum',
    ),
  ),
  treeMutant(
    'a spare voter stays paced while a majority needs it',
    inFile(pacing, 'commit.index <= puller.sent.index', 'commit.index < 0'),
  ),
  treeMutant(
    'pacing never resumes for a spare voter that was needed once',
    inFile(pacing, 'suspensionElectionTimeouts = 5;', 'suspensionElectionTimeouts = 500;'),
  ),
  treeMutant(
    'non-voters are paced like spare voters',
    inFile(tree, 'getRank(replica.config, id) < voterCount', 'getRank(replica.config, id) >= 0'),
  ),
  treeMutant(
    'the leader sends heartbeats to all non-voters',
    inFile(contacts, '|| isJoining(id)', '|| isJoining(id) || true'),
  ),
  treeMutant(
    'a follower without a source probes no other server',
    inFile(
      contacts,
      '...findBetterSources(replica, now)]',
      '...findBetterSources(replica, now).slice(2)]',
    ),
  ),
  treeMutant(
    'routine gossip is never refreshed',
    inFile(relay, 'const downwardRefreshesMax = 8;', 'const downwardRefreshesMax = 0;'),
  ),
  treeMutant(
    'every change is relayed at once in a large cluster',
    inFile(
      relay,
      "const relaysAll = needsRelays && !isTree && body.type !== 'pullBatch';",
      'const relaysAll = true;',
    ),
  ),
  treeMutant(
    'an overloaded server keeps its configured timeouts',
    inFile(localHealth, '2 * currentMs,', 'currentMs,'),
  ),
  treeMutant(
    'an overloaded follower sends heartbeats in every interval',
    inFile(localHealth, '(multiplier - 1.5) *', '(multiplier - 5) *'),
  ),
  treeMutant(
    'an overloaded follower sends heartbeats without waiting for replies',
    inFile(localHealth, 'peer.confirmedAt >= peer.probedAt', 'now >= peer.probedAt'),
  ),
  treeMutant(
    'all voters of a large cluster request pre-votes from each other',
    inFile(
      'consensus/election/election.ts',
      "if (role === 'candidate') return voters;",
      "if (role !== 'fresh') return voters;",
    ),
  ),
];
