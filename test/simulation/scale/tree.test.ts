import test from 'ava';
import { treeScenarios } from './tree-scenarios.ts';

for (const { title, holds } of treeScenarios) {
  test.serial(title, async t => t.true(await holds()));
}
