import { inFile, type Mutant, mutant } from './mutant.ts';

const inIntegrity = (file: string, from: string, to: string) =>
  inFile(`host/integrity/${file}.ts`, from, to);

/** Bugs that hide a divergence between replicas, or report one that does not exist. */
export const hashMutants: readonly Mutant[] = [
  mutant(
    'state hash: the sections of the runtime are left out',
    inIntegrity('hash-state', 'if (digest === undefined)', 'if (!digest || section.code === 0)'),
  ),
  mutant(
    'state hash: the last rows of a section are left out',
    inIntegrity('hash-state', 'if (writer.length > 0) flush();', 'writer.clear();'),
  ),
  mutant(
    'state hash: local journal positions are included',
    inFile('machines/journal/machine.ts', 'isLocal: true,', ''),
  ),
  mutant(
    'state hash: the contents of journal entries are left out',
    inFile(
      'machines/journal/appends.ts',
      'extend(checksum, data, start, start + checksumStepBytes)',
      'state.checksum',
    ),
  ),
  mutant(
    'state hash: the encoding of a job depends on object identity',
    inFile(
      'machines/jobs/snapshot.ts',
      'areRulesEqual(value, defaultRetryRules)',
      'value === defaultRetryRules',
    ),
  ),
  mutant(
    'state hash: the text of an abort is included',
    inIntegrity('hash-state', 'rule.toCompared === undefined ? row : rule.toCompared(row)', 'row'),
  ),
  mutant(
    'state hash: half of the voters count as a majority',
    inIntegrity('compare-hashes', 'Math.floor(voters.length / 2) + 1', 'voters.length / 2'),
  ),
  mutant(
    'state hash: hashes at different indexes are compared',
    inIntegrity('compare-hashes', 'index === own.index', 'index >= own.index'),
  ),
  mutant(
    'state hash: non-voters count toward the majority',
    inIntegrity('state-verifier', '.filter(({ isVoter }) => isVoter)', ''),
  ),
  mutant(
    'state hash: hashes of another scheme are compared',
    inIntegrity('hash-report', 'count({ min: hashScheme, max: hashScheme })', 'count()'),
  ),
  mutant(
    'state hash: a diverged server forgets its verdict when the majority is incomplete',
    inIntegrity('state-verifier', "this.#verdict.type === 'diverged'", 'false'),
  ),
  mutant(
    'state hash: the hashes of a replaced state are kept',
    inIntegrity('state-verifier', '    this.#checkpoints = [];\n', ''),
  ),
  mutant(
    'state hash: an idle state is never hashed again',
    inIntegrity('checkpoint-scheduler', ' || isRehashDue', ' || (isRehashDue && false)'),
  ),
  mutant(
    'state hash: the period ignores the cost of a hash',
    inIntegrity('checkpoint-period', 'periodPerCost = 200', 'periodPerCost = 1'),
  ),
];
