import { inFile, type Mutant, mutant, withFocus } from './mutant.ts';

const divergence = 'consensus/recovery/divergence.ts';
const installSnapshot = 'consensus/replication/install-snapshot.ts';
const stateRepair = 'host/integrity/state-repair.ts';

const divergenceMutant = withFocus('divergence');

/** Mutants of rules 12 to 15: the behaviour and the repair of a diverged server. */
export const repairMutants: readonly Mutant[] = [
  mutant(
    'a diverged leader keeps leading',
    inFile(divergence, "  becomeFollower(replica, step, 'diverged');\n", ''),
  ),
  mutant(
    'a diverged server campaigns',
    inFile(
      'consensus/state/replica.ts',
      'replica.recovery.divergence === undefined && mayVote(replica)',
      'mayVote(replica)',
    ),
  ),
  mutant(
    'a diverged server campaigns as a transfer target',
    inFile(
      'consensus/election/election.ts',
      'canCampaign && mayLead(replica)',
      'canCampaign && mayVote(replica)',
    ),
  ),
  mutant(
    'a diverged server does not persist its mark',
    inFile(divergence, "  step.effects.push({ type: 'remember', what: { divergence } });\n", ''),
  ),
  mutant(
    'a diverged server serves the entries that may have caused its divergence',
    inFile(
      'consensus/replication/serve-entries.ts',
      'prev.index < (recovery.divergence?.index ?? 0)',
      'false',
    ),
  ),
  divergenceMutant(
    'a diverged server serves reads',
    inFile('host/core/read-barrier.ts', 'if (rejection === undefined) run();', 'if (reply) run();'),
  ),
  mutant(
    'the repair of a diverged server discards entries that the snapshot lacks',
    inFile(
      installSnapshot,
      '  if (isRepair && position.index < replica.log.lastIndex) return;\n',
      '',
    ),
  ),
  mutant(
    'the repair of a diverged server keeps its log',
    inFile(installSnapshot, 'if (isRepair || !hasSnapshotEntry)', 'if (!hasSnapshotEntry)'),
  ),
  mutant(
    'a diverged server resumes before its old log is gone from the disk',
    inFile(
      divergence,
      '  if (replica.disk.persistedGeneration !== replica.log.generation) return;\n',
      '',
    ),
  ),
  divergenceMutant(
    'a diverged server resumes without verifying its new state',
    inFile(stateRepair, "    if (verdict.type !== 'agrees') return;\n", ''),
  ),
  divergenceMutant(
    'a diverged server resumes without replacing its files',
    inFile(
      stateRepair,
      "if (phase.type === 'verifying') this.#finishIfVerified();",
      "if (phase.type !== 'downloading') this.#finishIfVerified();",
    ),
    inFile(stateRepair, 'this.#wait(count === 0 ? 0 :', 'this.#wait(count === 0 ? 10 :'),
  ),
];
