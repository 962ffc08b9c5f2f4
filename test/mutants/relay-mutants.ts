import { inFile, type Mutant, withFocus } from './mutant.ts';

const mutant = withFocus('tree');

/** Mutants of the paths on which clients reach the leader. */
export const relayMutants: readonly Mutant[] = [
  mutant(
    'relay paths: a server offers its own link to the leader',
    inFile(
      'consensus/view.ts',
      'if (id === leader) return path;',
      'if (id === leader) return [id];',
    ),
  ),
  mutant(
    'relay paths: a client relays to a server that it reaches',
    inFile('common/relay-paths.ts', 'reached.has(id)', 'false'),
  ),
];
