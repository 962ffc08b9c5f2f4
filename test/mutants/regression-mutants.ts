import { inFile, type Mutant, mutant } from './mutant.ts';

const pullEntries = 'consensus/replication/pull-entries.ts';

/** Bugs that the simulator has found. A unit test kills each, because a seed stops exposing it. */
export const regressionMutants: readonly Mutant[] = [
  mutant(
    'regression: every reordered batch reopens the replication stream',
    inFile(pullEntries, 'step.now - pullStream.openedAt <', 'Infinity <'),
  ),
  mutant(
    'regression: a stream with a gap is reopened only by a further batch',
    inFile(pullEntries, 'pullStream.hasGap = true;', ''),
  ),
  mutant(
    'regression: the search for a common entry counts as a stall',
    inFile(pullEntries, 'pullStream.stalledAt = undefined;\n  const matchHint', 'const matchHint'),
  ),
  mutant(
    'regression: a bootstrap server that returns with a new disk is rejected',
    inFile(
      'consensus/membership/bootstrap.ts',
      'sponsor = bootstrapDirectoryId',
      'sponsor ??= bootstrapDirectoryId',
    ),
  ),
  mutant(
    'regression: a candidate waits no longer for votes after a lost election',
    inFile('consensus/election/election.ts', '2 ** replica.election.lostCount', '1'),
  ),
  mutant(
    'regression: a member added to a new cluster is assumed to support its feature level',
    inFile('consensus/view.ts', 'isBeginning && isEstablished', 'isBeginning'),
  ),
  mutant(
    'regression: a second truncation makes a server forget the first',
    inFile(
      'consensus/recovery/log-loss.ts',
      'lastTruncation.term > lastRetainedPosition.term',
      'false',
    ),
  ),
];
