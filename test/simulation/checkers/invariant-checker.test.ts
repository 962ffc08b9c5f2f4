import test from 'ava';
import type { Replica } from '../../../src/consensus/state/replica.ts';
import type { Term } from '../../../src/consensus/state/types.ts';
import {
  InvariantChecker,
  type ObservedServer,
} from '../../../src/simulation/checkers/invariant-checker.ts';
import { directoryIdFor, nodeId, replica, threeServers } from '../../consensus/fixtures.ts';

const createConfig = (term: number) => ({
  ...threeServers,
  id: { term: term as Term, version: 1 },
});

const observe = (id: string, state: Replica): ObservedServer => ({
  id: nodeId(id),
  replica: state,
  startCount: 1,
  directoryId: directoryIdFor(id),
  isRecovering: false,
  nowMs: 0,
  durableVote: { term: state.term, vote: state.vote },
  holdsDurably: () => true,
  entryAt: () => undefined,
});

/** Returns n0 as the leader of `term`, with a configuration that includes n2. */
const createLeader = (term: number): Replica => ({
  ...replica({ term, vote: 'n0', config: createConfig(term) }),
  role: 'leader',
  leadership: {} as NonNullable<Replica['leadership']>,
});

/** Returns a checker that has seen n2 removed in term 7. */
function checkerAfterRemoval(): InvariantChecker {
  const checker = new InvariantChecker(() => 0, 0);
  const { members, ...config } = createConfig(7);
  const configWithoutN2 = { ...config, members: members.filter(({ id }) => id !== 'n2') };
  const replicaAfterRemoval = replica({ term: 7, config: configWithoutN2 });
  checker.checkRemoval(observe('n2', replicaAfterRemoval), replicaAfterRemoval);
  return checker;
}

test('the invariant checker accepts a leader whose configuration includes a removed voter if the leader’s term precedes the removal (I13)', t => {
  t.notThrows(() => checkerAfterRemoval().checkStep(observe('n0', createLeader(5))));
});

test('the invariant checker rejects a leader whose configuration includes a voter removed in the leader’s term or earlier (I13)', t => {
  for (const term of [7, 8]) {
    t.throws(() => checkerAfterRemoval().checkStep(observe('n0', createLeader(term))), {
      message: `I13: n0 leads term ${term} with removed server n2 as a voter`,
    });
  }
});
