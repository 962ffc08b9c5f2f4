import { aimedAt, inFile, type Mutant } from './mutant.ts';

const recovery = 'consensus/recovery/log-loss.ts';
const outdated = 'consensus/recovery/rollback-detection.ts';

const damageMutant = aimedAt('logLoss');

const copyMutant = aimedAt('rollback');

/** Mutants of recovery from log loss and of data directory rollback detection. */
export const recoveryMutants: readonly Mutant[] = [
  damageMutant(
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
  damageMutant(
    'log recovery ends as soon as a leader responds',
    inFile(
      recovery,
      'if (!isHeld || replica.durableIndex < target.index) return;',
      'if (!isHeld && !target) return;',
    ),
  ),
  damageMutant(
    'a restarted server forgets that it lost part of its log',
    inFile(
      'consensus/create-replica.ts',
      'isRecovering: isRecovering || !isWhole',
      'isRecovering: !isWhole',
    ),
  ),
  damageMutant(
    'log recovery targets a commit position from an older term',
    inFile(recovery, 'fact.commit.term === fact.term', 'fact.commit.index >= 0'),
  ),
  damageMutant(
    'log recovery accepts its target from a non-leader',
    inFile(recovery, "fact?.role !== 'leader' || fact.term !== replica.term", 'fact === undefined'),
  ),
  damageMutant(
    "log recovery targets a relayed position instead of the leader's commit position",
    inFile(recovery, '  { probeMs }: HeartbeatReply,', '  { probeMs, upTo }: HeartbeatReply,'),
    inFile(recovery, 'replica.recovery.target = fact.commit;', 'replica.recovery.target = upTo;'),
  ),
  copyMutant(
    'a server keeps running on a rolled-back data directory',
    inFile(
      outdated,
      'isNewer(fact, { incarnation, sequence }) ||',
      'isNewer(fact, { incarnation: incarnation + fact.incarnation, sequence }) ||',
    ),
  ),
  copyMutant(
    'a detected rollback is forgotten on restart',
    inFile(
      outdated,
      "  turn.effects.push({ type: 'remember', what: { isOutdated: true } });\n",
      '',
    ),
  ),
  copyMutant(
    'a rollback goes undetected once the restart count catches up',
    inFile(outdated, 'return fact.term > term || (', 'return false && ('),
  ),
  copyMutant(
    'a server ignores gossip that proves it was rolled back',
    inFile('consensus/gossip/envelope.ts', '  if (isBeyondUs(replica, fact)) {', '  if (!fact) {'),
  ),
  copyMutant(
    'log loss detection compares indexes but not terms',
    inFile(
      recovery,
      'comparePositions(durable, lastPosition(log)) <= 0',
      'durable.index <= log.lastIndex',
    ),
  ),
  copyMutant(
    'the incarnations of peers are forgotten on restart',
    inFile(
      'consensus/create-replica.ts',
      'persistent.remembered.knownBoots.map(boot => [boot.id, boot])',
      '[]',
    ),
  ),
  copyMutant(
    'gossip from a rolled-back server is accepted',
    inFile(
      'consensus/gossip/envelope.ts',
      '!isHeard || isOfForgottenBoot(replica, fact)',
      '!isHeard',
    ),
  ),
  copyMutant(
    'different incarnations with the same restart count are treated as equal',
    inFile(
      'consensus/state/incarnation.ts',
      'one !== other && bootOf(one)',
      'one < 0 && bootOf(one)',
    ),
  ),
  copyMutant(
    'a restarted server does not send peers their last known incarnation',
    inFile(
      'consensus/gossip/gossip.ts',
      '  if (!replica.facts.has(peer.id)) news.push(...rememberedFact(replica, peer.id));\n',
      '',
    ),
  ),
  copyMutant(
    'a rolled-back peer with an equal restart count but a higher incarnation is trusted',
    inFile(
      'consensus/gossip/envelope.ts',
      '!isNewer(known, own.fact) && !isOfForgottenBoot(replica, own.fact)',
      '!isNewer(known, own.fact)',
    ),
  ),
];
