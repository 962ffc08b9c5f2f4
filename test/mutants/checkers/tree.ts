import { checkTree } from '../../simulation/scale/tree-scenarios.ts';
import type { Checker } from '../checker.ts';

export const checkers: readonly Checker[] = [
  { name: 'replication tree', focus: 'tree', run: checkTree },
];
