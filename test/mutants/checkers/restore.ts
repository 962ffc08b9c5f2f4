import { runRestores } from '../../../src/simulation/restore/run-restores.ts';
import { restoreCases } from '../../machines/runtime/restore-cases.ts';
import { type Checker, numberedCases } from '../checker.ts';

export const checkers: readonly Checker[] = [
  { name: 'restored counters', focus: 'restore', cases: () => restoreCases },
  {
    name: 'simulated restores',
    focus: 'restore',
    cases: () => numberedCases('seed', 10, async seed => void (await runRestores(seed))),
  },
];
