import { relayCases } from '../../simulation/scale/relay-cases.ts';
import { treeScenarios } from '../../simulation/scale/tree-scenarios.ts';
import { zoneCases } from '../../simulation/scale/zone-cases.ts';
import { type Checker, scenarioCases } from '../checker.ts';

export const checkers: readonly Checker[] = [
  { name: 'relay paths', focus: 'tree', cases: () => relayCases },
  { name: 'replication tree', focus: 'tree', cases: () => scenarioCases(treeScenarios) },
  { name: 'zones', focus: 'tree', cases: () => zoneCases },
];
