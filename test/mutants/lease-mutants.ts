import { inFile, leaseMutant, type Mutant, mutant, sleepMutant } from './mutant.ts';

const election = 'consensus/election/election.ts';
const leases = 'consensus/reads/leader-lease.ts';

/** Mutants that let a deposed leader serve stale lease reads. */
export const leaseMutants: readonly Mutant[] = [
  leaseMutant(
    'the leader lease starts when a heartbeat is acknowledged instead of sent',
    inFile(
      'consensus/step.ts',
      '    confirmRounds(replica);\n',
      '    const before = replica.leadership?.confirmedRound;\n    confirmRounds(replica);\n    if (replica.leadership !== undefined && replica.leadership.confirmedRound !== before)\n      replica.leadership.confirmedAt = context.now;\n',
    ),
  ),
  leaseMutant(
    'a restarted voter forgets the lease of the previous leader',
    inFile(
      'consensus/create-replica.ts',
      'const mayHaveLease = leaseOwedMs > 0;',
      'const mayHaveLease = false;',
    ),
  ),
  leaseMutant(
    'a restarted voter uses its configured lease duration instead of the persisted one',
    inFile(
      'consensus/create-replica.ts',
      'metadata.leaseOwedMs ?? (term > 0 ? leaseMs : 0)',
      'term > 0 || metadata.leaseOwedMs ? leaseMs : 0',
    ),
  ),
  leaseMutant(
    "a voter uses its own lease duration instead of the leader's",
    inFile(
      leases,
      'replica.leases.seenMs = leaseMs;',
      'replica.leases.seenMs = leaseMs && replica.timings.leaseMs;',
    ),
  ),
  leaseMutant(
    'a candidate ignores the lease that it granted to the old leader',
    inFile(
      election,
      '  deferCommit(replica, step.now, oldLeaseRemainingMs(replica, step.now));\n',
      '',
    ),
  ),
  leaseMutant(
    'a candidate ignores the old lease reported by voters',
    inFile(election, '  if (isVote) deferCommit(replica, step.now, voter.olderLeaseMs);\n', ''),
  ),
  leaseMutant(
    'the leader lease never expires',
    inFile(
      leases,
      'return Math.max(0, leaseEndsAt - now);',
      'return Math.max(1, leaseEndsAt - now);',
    ),
  ),
  leaseMutant(
    'a leader serves lease reads without checking its lease',
    inFile(
      leases,
      'if (leaseRemainingMs(replica, now) <= 0) return undefined;',
      'if (replica.leadership === undefined || now < 0) return undefined;',
    ),
    inFile(leases, '(replica.term === read.term ? leaseRemainingMs(replica, now) : 0)', 'now && 1'),
  ),
  leaseMutant(
    'the leader lease ignores clock drift',
    inFile(leases, '(durationMs * (1 - clockDriftMax)) / (1 + clockDriftMax)', 'durationMs'),
  ),
  leaseMutant(
    'a leader keeps its lease during a leadership transfer',
    inFile(
      'consensus/election/leadership-transfer.ts',
      '  leadership.isLeaseReleased = true;\n',
      '',
    ),
  ),
  sleepMutant(
    'a leader trusts its lease after a system suspend',
    inFile('consensus/step.ts', '      invalidateLease(replica);\n', ''),
  ),
  sleepMutant(
    'a server trusts its staleness estimate after a system suspend',
    inFile('consensus/step.ts', '      invalidateFreshnessBound(replica, context.now);\n', ''),
  ),
  mutant(
    'a new leader serves lease reads before committing an entry in its term',
    inFile(leases, 'if (replica.commit.term !== replica.term) return 0;', ''),
  ),
];
