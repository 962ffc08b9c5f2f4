import test from 'ava';
import { failoverScenarios } from './election/failover-scenarios.ts';
import { leaseScenarios } from './reads/lease-scenarios.ts';
import { syncSourceScenarios } from './replication/sync-source-scenarios.ts';
import { safetyScenarios } from './safety-scenarios.ts';

for (const { title, holds } of [
  ...failoverScenarios,
  ...leaseScenarios,
  ...safetyScenarios,
  ...syncSourceScenarios,
]) {
  test(title, t => t.true(holds()));
}
