import { inFile, type Mutant, withFocus } from './mutant.ts';

const recovery = 'consensus/recovery/log-loss.ts';
const rollbackDetection = 'consensus/recovery/rollback-detection.ts';

const logLossMutant = withFocus('logLoss');

const rollbackMutant = withFocus('rollback');

/** Mutants of recovery from log loss and of data directory rollback detection. */
export const recoveryMutants: readonly Mutant[] = [
  logLossMutant(
    'a server votes after losing part of its log',
    inFile(
      'consensus/state/replica.ts',
      '!replica.recovery.isRecovering && isVoter(replica)',
      'isVoter(replica)',
    ),
    inFile(
      recovery,
      "assert(replica.role !== 'leader', 'a recovering server",
      "assert(true, 'a recovering server",
    ),
  ),
  logLossMutant(
    'log recovery ends as soon as a leader responds',
    inFile(
      recovery,
      'if (!hasTargetEntry || replica.durableIndex < target.index) return;',
      'if (!hasTargetEntry && !target) return;',
    ),
  ),
  logLossMutant(
    'a restarted server forgets that it lost part of its log',
    inFile(
      'consensus/create-replica.ts',
      'isRecovering: isRecovering || !isLogIntactAtBoot',
      'isRecovering: !isLogIntactAtBoot',
    ),
  ),
  logLossMutant(
    "log recovery targets the leader's commit position",
    inFile(recovery, 'recovery.target = fact.last;', 'recovery.target = fact.commit;'),
  ),
  logLossMutant(
    'log recovery waits for a commit that needs the recovering server',
    inFile(
      recovery,
      'if (probeMs >= replica.bootedAt)',
      'if (probeMs >= replica.bootedAt && fact.commit.term === term)',
    ),
  ),
  logLossMutant(
    'log recovery accepts its target from a non-leader',
    inFile(recovery, "fact?.role !== 'leader' || fact.term !== term", 'fact === undefined'),
  ),
  logLossMutant(
    'log recovery accepts a reply from before the restart',
    inFile(recovery, 'if (probeMs >= replica.bootedAt) ', ''),
  ),
  logLossMutant(
    'log recovery keeps the target of a deposed leader',
    inFile(recovery, 'recovery.target?.term === term', 'recovery.target !== undefined'),
  ),
  rollbackMutant(
    'a server keeps running on a rolled-back data directory',
    inFile(
      rollbackDetection,
      'isNewerFact(fact, { incarnation, sequence }) ||',
      'isNewerFact(fact, { incarnation: incarnation + fact.incarnation, sequence }) ||',
    ),
  ),
  rollbackMutant(
    'a detected rollback is forgotten on restart',
    inFile(
      rollbackDetection,
      "  step.effects.push({ type: 'remember', what: { isOutdated: true } });\n",
      '',
    ),
  ),
  rollbackMutant(
    'a rollback goes undetected once the restart count catches up',
    inFile(rollbackDetection, 'return fact.term > term || (', 'return false && ('),
  ),
  rollbackMutant(
    'a server ignores gossip that proves it was rolled back',
    inFile(
      'consensus/gossip/envelope.ts',
      '  if (provesRollback(replica, fact)) {',
      '  if (!fact) {',
    ),
  ),
  rollbackMutant(
    'log loss detection compares indexes but not terms',
    inFile(
      recovery,
      'comparePositions(durable, lastPosition(log)) <= 0',
      'durable.index <= log.lastIndex',
    ),
  ),
  rollbackMutant(
    'the incarnations of peers are forgotten on restart',
    inFile(
      'consensus/create-replica.ts',
      'persistent.metadata.knownBoots.map(boot => [boot.id, boot])',
      '[]',
    ),
  ),
  rollbackMutant(
    'gossip from a rolled-back server is accepted',
    inFile(
      'consensus/gossip/envelope.ts',
      '!isAccepted || isFromSupersededBoot(replica, fact)',
      '!isAccepted',
    ),
  ),
  rollbackMutant(
    'different incarnations with the same restart count are treated as equal',
    inFile(
      'consensus/state/incarnation.ts',
      'a !== b && getBootCount(a)',
      'a < 0 && getBootCount(a)',
    ),
  ),
  rollbackMutant(
    'a restarted server does not send peers their last known incarnation',
    inFile(
      'consensus/gossip/gossip.ts',
      '  if (!replica.facts.has(peer.id)) unsentFacts.push(...buildIncarnationFact(replica, peer.id));\n',
      '',
    ),
  ),
  rollbackMutant(
    'a rolled-back peer with an equal restart count but a higher incarnation is trusted',
    inFile(
      'consensus/gossip/envelope.ts',
      '!isNewerFact(storedFact, senderEntry.fact) && !isFromSupersededBoot(replica, senderEntry.fact)',
      '!isNewerFact(storedFact, senderEntry.fact)',
    ),
  ),
];
