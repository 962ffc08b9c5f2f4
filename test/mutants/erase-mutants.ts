import { inFile, type Mutant, machineMutant, mutant } from './mutant.ts';

const erase = 'machines/runtime/apply/erase.ts';
const table = 'machines/contract/idempotency-table.ts';

/** Mutants of journal retention and of the erasure of deleted data. */
export const eraseMutants: readonly Mutant[] = [
  machineMutant(
    'erasure keeps the key history',
    inFile(erase, 'compactToRevision(keys, newestRevision(keys))', 'keys'),
  ),
  machineMutant(
    'erasure keeps the results of sessions',
    inFile(erase, 'dropResult(sessions, session, sequence);', ';'),
  ),
  machineMutant(
    'erasure keeps the results of idempotency keys',
    inFile(erase, 'eraseResults(mayHoldData)', 'eraseResults(() => false)'),
  ),
  machineMutant(
    'erasure keeps the results of SDK calls',
    inFile(erase, 'mayHoldData(toBuffer(result))', 'false'),
  ),
  machineMutant(
    'erasure changes the records of a snapshot in progress',
    inFile(table, 'page.records.slice().fill(', 'page.records.fill('),
  ),
  machineMutant(
    'erasure lets a retry run again',
    inFile(
      'machines/runtime/retries/deduplication.ts',
      'if (encodedResult.length === 0) {',
      'if (encodedResult.length === 0) {\n    return undefined;',
    ),
  ),
  mutant(
    'retention leaves dropped entries in the log',
    inFile(
      'host/retention/journal-purger.ts',
      'return this.#holdsDroppedEntries && (await',
      'return false && (await',
    ),
  ),
  mutant(
    'retention reports success while dropped entries remain in the archive',
    inFile(
      'host/retention/journal-purger.ts',
      'if (this.#purgedBefore < expiredBefore)',
      'if (false)',
    ),
  ),
];
