import { handMutant, inFile, type Mutant } from './mutant.ts';

const sentences = 'common/events/dump-messages.ts';
const records = 'server/mirrors/text-mirror.ts';

/** Mutants of configuration parsing and the text log files. */
export const handMutants: readonly Mutant[] = [
  handMutant(
    'a duplicate server in the configuration file is silently ignored',
    inFile(
      'config/load-configuration.ts',
      'document.repeated;',
      '[...document.repeated].slice(1);',
    ),
  ),
  handMutant(
    'localhost and 127.0.0.1 with the same port count as different addresses',
    inFile('config/cluster-configuration.ts', 'canonicalHost(host)', 'host'),
  ),
  handMutant(
    'dump.txt announces a leader that is still waiting for the old lease',
    inFile(sentences, '    if (this.#isWaiting) return [];\n', ''),
  ),
  handMutant(
    'dump.txt reports a lease renewal while the old lease may be valid',
    inFile(
      sentences,
      'this.#isWaiting ? [] : [...this.rest(), ...own]',
      '[...this.rest(), ...own]',
    ),
  ),
  handMutant(
    'dump.txt omits all renewals after a waiting leader steps down',
    inFile(
      sentences,
      "case 'steppedDown':\n        this.#isWaiting = false;",
      "case 'steppedDown':",
    ),
  ),
  handMutant(
    'starting with an empty data directory erases the old text log',
    inFile(records, 'isNew && fileSize(path) > 0', '!isNew && fileSize(path) > 1e9'),
  ),
  handMutant(
    'a preserved text log is overwritten by the next one',
    inFile(records, 'existsSync(path);', 'existsSync(path) && count > 9;'),
  ),
  handMutant(
    'the text log files are world-readable',
    inFile(records, 'const fileMode = 0o600;', 'const fileMode = 0o644;'),
  ),
];
