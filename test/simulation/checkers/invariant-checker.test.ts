import test from 'ava';
import type { Replica } from '../../../src/consensus/state/replica.ts';
import type { Term } from '../../../src/consensus/state/types.ts';
import { Oracle, type Witness } from '../../../src/simulation/checkers/invariant-checker.ts';
import { directoryOf, nodeId, replica, threeServers } from '../../consensus/fixtures.ts';

const configOf = (term: number) => ({
  ...threeServers,
  id: { term: term as Term, version: 1 },
});

const witness = (id: string, of: Replica): Witness => ({
  id: nodeId(id),
  replica: of,
  life: 1,
  directoryId: directoryOf(id),
  isRecovering: false,
  durableVote: { term: of.term, vote: of.vote },
  holdsDurably: () => true,
  entryAt: () => undefined,
});

/** Returns n0 as the leader of `term`, with a configuration that includes n2. */
const leaderOf = (term: number): Replica => ({
  ...replica({ term, vote: 'n0', config: configOf(term) }),
  role: 'leader',
  leadership: {} as NonNullable<Replica['leadership']>,
});

/** Returns a checker that has seen n2 removed in term 7. */
function oracleOfDeparture(): Oracle {
  const oracle = new Oracle(() => 0, 0);
  const { members, ...config } = configOf(7);
  const rest = { ...config, members: members.filter(({ id }) => id !== 'n2') };
  const leaver = replica({ term: 7, config: rest });
  oracle.departed(witness('n2', leaver), leaver);
  return oracle;
}

test('I13 allows a late leader of an older term to list a removed server as a voter', t => {
  t.notThrows(() => oracleOfDeparture().stepped(witness('n0', leaderOf(5))));
});

test('I13 rejects a leader that lists a removed voter in or after the term of the removal', t => {
  for (const term of [7, 8]) {
    t.throws(() => oracleOfDeparture().stepped(witness('n0', leaderOf(term))), {
      message: `I13: n0 leads term ${term} with removed server n2 as a voter`,
    });
  }
});
