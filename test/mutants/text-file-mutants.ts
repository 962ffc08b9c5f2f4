import { inFile, type Mutant, textFileMutant } from './mutant.ts';

const dumpMessages = 'common/events/dump-messages.ts';
const textMirror = 'server/mirrors/text-mirror.ts';

/** Mutants of configuration parsing and the text log files. */
export const textFileMutants: readonly Mutant[] = [
  textFileMutant(
    'a duplicate server in the configuration file is silently ignored',
    inFile(
      'config/load-configuration.ts',
      'document.repeated;',
      '[...document.repeated].slice(1);',
    ),
  ),
  textFileMutant(
    'localhost and 127.0.0.1 with the same port count as different addresses',
    inFile('config/cluster-configuration.ts', 'canonicalHost(host)', 'host'),
  ),
  textFileMutant(
    'dump.txt announces a leader that is still waiting for the old lease',
    inFile(dumpMessages, '    if (this.#isAwaitingOldLease) return [];\n', ''),
  ),
  textFileMutant(
    'dump.txt reports a lease renewal while the old lease may be valid',
    inFile(
      dumpMessages,
      'this.#isAwaitingOldLease ? [] : [...this.flush(), ...lines]',
      '[...this.flush(), ...lines]',
    ),
  ),
  textFileMutant(
    'dump.txt omits all renewals after a waiting leader steps down',
    inFile(
      dumpMessages,
      "case 'steppedDown':\n        this.#isAwaitingOldLease = false;",
      "case 'steppedDown':",
    ),
  ),
  textFileMutant(
    'starting with an empty data directory erases the old text log',
    inFile(textMirror, 'isNew && fileSize(path) > 0', '!isNew && fileSize(path) > 1e9'),
  ),
  textFileMutant(
    'a preserved text log is overwritten by the next one',
    inFile(textMirror, 'existsSync(path);', 'existsSync(path) && count > 9;'),
  ),
  textFileMutant(
    'the text log files are world-readable',
    inFile(
      'common/platform/private-files.ts',
      'privateFileMode = 0o600;',
      'privateFileMode = 0o644;',
    ),
  ),
];
