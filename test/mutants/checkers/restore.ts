import { runRestores } from '../../../src/simulation/restore/run-restores.ts';
import { runReturns } from '../../../src/simulation/restore/run-returns.ts';
import { laterRevocationCases } from '../../backup/restore/revocation-cases.ts';
import { skippedNumberCases } from '../../host/journal/skipped-number-cases.ts';
import { restoreCases } from '../../machines/runtime/restore-cases.ts';
import { successorCases } from '../../server/lifecycle/successor-cases.ts';
import { restoredRightsCases } from '../../server/security/restored-rights-cases.ts';
import { type Checker, numberedCases } from '../checker.ts';

export const checkers: readonly Checker[] = [
  { name: 'restored counters', focus: 'restore', cases: () => restoreCases },
  { name: 'skipped numbers', focus: 'restore', cases: () => skippedNumberCases },
  { name: 'restored rights', focus: 'restore', cases: () => restoredRightsCases },
  { name: 'later revocations', focus: 'restore', cases: () => laterRevocationCases },
  { name: 'successors', focus: 'restore', cases: () => successorCases },
  {
    name: 'simulated returns of old servers',
    focus: 'restore',
    cases: () => numberedCases('seed', 20, async seed => void (await runReturns(seed))),
  },
  {
    name: 'simulated restores',
    focus: 'restore',
    cases: () => numberedCases('seed', 10, async seed => void (await runRestores(seed))),
  },
];
