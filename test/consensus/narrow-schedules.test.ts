import test from 'ava';
import { failoverScenarios } from './dead-leader-schedules.ts';
import { leaseScenarios } from './lease-schedules.ts';
import { safetyScenarios } from './narrow-schedules.ts';
import { syncSourceScenarios } from './source-schedules.ts';

for (const { title, holds } of [
  ...failoverScenarios,
  ...leaseScenarios,
  ...safetyScenarios,
  ...syncSourceScenarios,
]) {
  test(title, t => t.true(holds()));
}
