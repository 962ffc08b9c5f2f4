import { handOverCases } from '../../simulation/slowness/hand-over-cases.ts';
import { slownessCases } from '../../simulation/slowness/slowness-cases.ts';
import type { Checker } from '../checker.ts';

export const checkers: readonly Checker[] = [
  { name: 'slow servers', focus: 'slowness', cases: () => slownessCases },
  { name: 'hand-overs', focus: 'handOver', cases: () => handOverCases },
];
