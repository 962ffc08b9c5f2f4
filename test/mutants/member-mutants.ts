import { inFile, type Mutant, memberMutant, mutant, withFocus } from './mutant.ts';

const admission = 'consensus/membership/admission.ts';
const editGuard = 'cli/run/edit-guard.ts';
const election = 'consensus/election/election.ts';
const reconfigure = 'consensus/membership/reconfigure.ts';
const removal = 'consensus/membership/removal.ts';
const nonVoterMutant = withFocus('nonVoters');

/** Mutants of membership changes, such as those that allow disjoint majorities. */
export const memberMutants: readonly Mutant[] = [
  mutant(
    'file edit: a minority of the voters confirms it',
    inFile(editGuard, 'supporters.length >= quorumSize(voters.length)', 'supporters.length > 0'),
  ),
  mutant(
    'file edit: earlier edits do not count',
    inFile(editGuard, 'nowMs - atMs < editWindowMs', 'nowMs - atMs < 0'),
  ),
  mutant(
    'file edit: an unrelated removal releases it',
    inFile(editGuard, '!isStillHeld && ', '(isStillHeld, true) && '),
  ),
  mutant(
    'a voter that has only just died outlasts a live one',
    inFile(reconfigure, 'voter => !hasConfig(voter)', 'voter => !hasConfig(voter) && false'),
  ),
  mutant(
    'a voter that lags outlasts one that has caught up',
    inFile(reconfigure, 'voters.find(voter => !hasCaughtUp(replica, voter)) ??', ''),
  ),
  memberMutant(
    'a server with an older version joins while a newer command is in flight',
    inFile(
      admission,
      'isFeatureLevelKnown(replica, config, now) &&',
      '(isFeatureLevelKnown(replica, config, now), true) &&',
    ),
  ),
  memberMutant(
    'configurations are identified by version without the term',
    inFile(election, 'id: { term: replica.term, version: id.version }', 'id'),
    inFile(reconfigure, 'config.id.term !== term || commit.term !== term', 'commit.term !== term'),
    inFile(reconfigure, 'id: { term, version:', 'id: { term: config.id.term, version:'),
    inFile(removal, 'term === id.term && compareConfigIds', 'term > 0 && compareConfigIds'),
    inFile(
      'consensus/invariants.ts',
      "role !== 'leader' || configTerm === replica.term",
      'configTerm <= replica.term',
    ),
  ),
  memberMutant(
    'a configuration change does not wait for a majority to have the previous one',
    inFile(reconfigure, '  if (!isQuorum(config, ackedBy)) return false;\n', ''),
  ),
  memberMutant(
    'a leader changes membership before committing an entry in its term',
    inFile(
      reconfigure,
      'config.id.term !== term || commit.term !== term',
      'config.id.term !== term',
    ),
    inFile(reconfigure, 'voter => getMatchIndex(replica, voter)) >= commit.index', '() => 1) > 0'),
    inFile(
      reconfigure,
      'const isCurrentTerm = fact.term === replica.term && fact.durable.term === replica.term;',
      'const isCurrentTerm = fact.term === replica.term;',
    ),
  ),
  memberMutant(
    'the directory ID of a joining server is taken from stale gossip',
    inFile(admission, '  compareConfigIds(fact.configId, config.id) === 0 &&\n', ''),
  ),
  memberMutant(
    'a server joins although it does not support the feature level',
    inFile(admission, 'fact.commandLevel >= replica.commandLevel;', 'fact.commandLevel > 0;'),
  ),
  memberMutant(
    'a removed server rejoins through a stale configuration',
    inFile(
      'consensus/create-replica.ts',
      'pendingConfigId: removalConfig?.id ?? noConfigId',
      'pendingConfigId: noConfigId',
    ),
    inFile(
      'consensus/membership/join.ts',
      'if (compareConfigIds(config.id, replica.newcomer.pendingConfigId) <= 0) return false;',
      '',
    ),
  ),
  memberMutant(
    'a restarted server forgets that it was removed',
    inFile(removal, 'what: { isDeparted: true }', 'what: {}'),
  ),
  memberMutant(
    'a server stops as soon as it sees a configuration that excludes it',
    inFile(
      removal,
      "removalState === 'done' || !canStopSafely(replica, config)",
      "removalState === 'done'",
    ),
  ),
  memberMutant(
    'a removed server stops while it may have the only copy of a committed entry',
    inFile(
      removal,
      'hasConfigInTerm(config, fact) && coversLog(config, fact.durable, lastLogPosition)',
      'hasConfigInTerm(config, fact)',
    ),
  ),
  nonVoterMutant(
    'a non-voter counts toward the commit quorum',
    inFile(
      'consensus/state/quorum.ts',
      'const descendingValues = getVoters(config)',
      'const descendingValues = (config?.members ?? []).filter(m => m.isVoter || m.staysNonVoter)',
    ),
  ),
  nonVoterMutant(
    'a non-voter campaigns',
    inFile(
      'consensus/state/replica.ts',
      '!replica.recovery.isRecovering && isVoter(replica);',
      '!replica.recovery.isRecovering && (isVoter(replica) || findMember(replica.config, replica.identity.id)?.staysNonVoter === true);',
    ),
  ),
  nonVoterMutant(
    'a leader becomes a non-voter without transferring leadership',
    inFile(
      reconfigure,
      'retiringVoters.filter(({ id }) => id !== replica.identity.id)',
      'retiringVoters.filter(({ id, isLeaving }) => id !== replica.identity.id || !isLeaving)',
    ),
  ),
  nonVoterMutant(
    'a voter becomes a non-voter as soon as that is requested',
    inFile(
      'consensus/membership/member-changes.ts',
      '{ ...member, staysNonVoter: true }',
      '{ ...member, staysNonVoter: true, isVoter: false }',
    ),
  ),
];
