import { consumerCases } from '../../simulation/regions/consumer-cases.ts';
import { nearestCases } from '../../simulation/regions/nearest-cases.ts';
import { pageCases } from '../../simulation/regions/page-cases.ts';
import type { Checker } from '../checker.ts';

export const checkers: readonly Checker[] = [
  { name: 'pages from a follower', focus: 'regions', cases: () => pageCases },
  { name: 'consumers at a follower', focus: 'regions', cases: () => consumerCases },
  { name: 'the nearest server', focus: 'regions', cases: () => nearestCases },
];
