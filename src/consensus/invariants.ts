import { lastPosition, termAt, totalEntryBytes } from './state/log.ts';
import { comparePositions } from './state/position.ts';
import { isVoter, type Replica } from './state/replica.ts';
import type { NodeId, Position, Role, Term } from './state/types.ts';

/* Re-exported for the simulation checkers, which inspect the log. */
export { hasPosition, lastPosition, termAt } from './state/log.ts';

/** Checks the invariants of a single replica and returns a message for each violated one. */
export function findViolations(replica: Replica): string[] {
  const violations: string[] = [];
  const expect = (holds: boolean, invariant: string): void => {
    if (!holds) violations.push(invariant);
  };
  const { commit, log, role } = replica;
  const lastLogPosition = lastPosition(log);
  expect(lastLogPosition.term <= replica.term, 'I3: no entry has a term above the current term');
  expect(commit.index <= lastLogPosition.index, 'I7: the commit position lies within the log');
  expect(termAt(log, commit.index) === commit.term, 'I7: the committed entry is in the log');
  expect(
    replica.durableIndex <= lastLogPosition.index,
    'I8: the durable index lies within the log',
  );
  expect(replica.applyIndex <= commit.index, 'I6: only committed entries are applied');
  expect(replica.applyIndex <= replica.durableIndex, 'only durable entries are applied');
  expect(
    (role === 'leader') === (replica.leadership !== undefined),
    'leader state exists only on a leader',
  );
  expect(
    role !== 'leader' || replica.pulling.stream === undefined,
    'I4: a leader has no sync source',
  );
  expect(
    role !== 'leader' || replica.vote === replica.identity.id,
    'a leader has voted for itself',
  );
  expect(log.tailBytes === totalEntryBytes(log.tail), 'tailBytes equals the size of the log tail');
  const configTerm = replica.config?.id.term ?? 0;
  expect(configTerm <= replica.term, 'I12: the configuration term is at most the current term');
  expect(
    role !== 'leader' || configTerm === replica.term,
    'I12: a leader’s configuration has the leader’s term',
  );
  expect(
    role === 'follower' || role === 'fresh' || isVoter(replica),
    'I14: only a voter campaigns or leads',
  );
  expect(
    role === 'follower' || role === 'fresh' || replica.recovery.divergence === undefined,
    'rule 12: a diverged server neither campaigns nor leads',
  );
  const termRuns = log.runs;
  expect(
    termRuns.every(
      (run, index) => index === 0 || run.term > (termRuns[index - 1]?.term ?? run.term),
    ),
    'I3: terms never decrease along the log',
  );
  return violations;
}

/** The replica fields that `findRegressions` compares between two points in time. */
export type ReplicaSample = {
  readonly term: Term;
  readonly vote: NodeId | undefined;
  readonly role: Role;
  readonly leader: NodeId | undefined;
  readonly commit: Position;
  readonly last: Position;
  readonly sequence: number;
};

export const sampleReplica = (replica: Replica): ReplicaSample => ({
  term: replica.term,
  vote: replica.vote,
  role: replica.role,
  leader: replica.leader,
  commit: replica.commit,
  last: lastPosition(replica.log),
  sequence: replica.ownFact.sequence,
});

/**
 * Returns a message for each monotonicity invariant violated between two samples of the same boot.
 */
export function findRegressions(before: ReplicaSample, after: ReplicaSample): string[] {
  const violations: string[] = [];
  const expect = (holds: boolean, invariant: string): void => {
    if (!holds) violations.push(invariant);
  };
  const isSameTerm = before.term === after.term;
  expect(after.term >= before.term, 'I7: the term never decreases');
  expect(after.commit.index >= before.commit.index, 'I7: the commit index never decreases');
  expect(after.sequence >= before.sequence, 'I7: the fact sequence never decreases');
  expect(
    !isSameTerm || before.vote === undefined || after.vote === before.vote,
    'I10: the vote does not change within a term',
  );
  const stayedLeader = isSameTerm && before.role === 'leader' && after.role === 'leader';
  expect(
    !stayedLeader || comparePositions(after.last, before.last) >= 0,
    'I4: a leader only appends',
  );
  return violations;
}
