import { inFile, type Mutant, mutant, withFocus } from './mutant.ts';

const treeMutant = withFocus('tree');
const syncSource = 'consensus/replication/sync-source.ts';
const tree = 'consensus/replication/tree.ts';
const relay = 'consensus/gossip/relay.ts';
const envelopeStream = 'transport/wire/envelope-stream.ts';

/** Mutants of the rules for zones and for long links. */
export const regionMutants: readonly Mutant[] = [
  mutant(
    'a broken download keeps a part of a log entry',
    inFile(
      'storage/archive/broken-transfer.ts',
      'batch.index > (held[0]?.index ?? batch.index)',
      'true',
    ),
  ),
  mutant(
    'an abbreviated envelope hides a change of term or vote',
    inFile(envelopeStream, ' || !differOnlyInProgress(before, after)', ''),
  ),
  mutant(
    'an abbreviated envelope hides a change of its header',
    inFile(envelopeStream, ' || !hasSameHeader(previous, envelope)', ''),
  ),
  mutant(
    'an abbreviated envelope loses a new durable position',
    inFile('transport/wire/fact.ts', 'writePositionChange(12, durable, before?.durable);', ''),
  ),
  mutant(
    'a fact that arrived as progress is relayed with its old positions',
    inFile(
      'transport/wire/fact.ts',
      'Buffer.concat([...omitFields(baseBytes, progressReaders), writeProgress(fact, undefined)])',
      'baseBytes',
    ),
  ),
  treeMutant(
    'a follower ignores how far its source is from the leader',
    inFile(syncSource, 'return getUpstreamMs(replica, source);', 'return 0;'),
  ),
  treeMutant(
    'a small cluster ignores zones',
    inFile(syncSource, 'zoneBonusMs = 60', 'zoneBonusMs = 0'),
  ),
  treeMutant('a tree ignores zones that are close', inFile(tree, 'otherZone: 60', 'otherZone: 0')),
  treeMutant(
    'the first server of a zone has no place at a full leader',
    inFile(tree, 'sourceIndex < 0 && mayExceedFanOut', 'false && mayExceedFanOut'),
  ),
  treeMutant(
    'a snapshot comes from the first source that responds',
    inFile(syncSource, 'nearSourceElectionTimeouts = 3', 'nearSourceElectionTimeouts = 0'),
  ),
  treeMutant(
    'a snapshot waits for an unreachable neighbour for ever',
    inFile(syncSource, 'nearSourceElectionTimeouts = 3', 'nearSourceElectionTimeouts = 3000'),
  ),
  treeMutant(
    'facts are not relayed after a link has failed',
    inFile(relay, 'if (confirmedAt < heardSince) return false;', ';'),
  ),
];
