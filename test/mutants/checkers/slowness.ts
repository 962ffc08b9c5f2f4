import { handOverCases } from '../../simulation/slowness/hand-over-cases.ts';
import { slownessCases } from '../../simulation/slowness/slowness-cases.ts';
import { syncSourceCases } from '../../simulation/slowness/sync-source-cases.ts';
import type { Checker } from '../checker.ts';

export const checkers: readonly Checker[] = [
  { name: 'busy sync sources', focus: 'slowness', cases: () => syncSourceCases },
  { name: 'slow servers', focus: 'slowness', cases: () => slownessCases },
  { name: 'hand-overs', focus: 'handOver', cases: () => handOverCases },
];
