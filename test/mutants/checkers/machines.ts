import * as fc from 'fast-check';
import { replayCases } from '../../compatibility/old-logs/replay-cases.ts';
import { administrationCases } from '../../machines/auth/administration-cases.ts';
import { enforcementCases } from '../../machines/auth/enforcement-cases.ts';
import { passwordCases } from '../../machines/auth/password-cases.ts';
import { permissionCases } from '../../machines/auth/permission-cases.ts';
import { backlogCases } from '../../machines/bullmq/backlog-cases.ts';
import { bullmqCases } from '../../machines/bullmq/bullmq-cases.ts';
import { checkBullmq } from '../../machines/bullmq/bullmq-check.ts';
import { mixedCases } from '../../machines/bullmq/mixed-cases.ts';
import { outcomeCases } from '../../machines/bullmq/outcome-cases.ts';
import { robustnessCases } from '../../machines/bullmq/robustness-cases.ts';
import { sharedRuleCases } from '../../machines/bullmq/shared-rule-cases.ts';
import { customCases } from '../../machines/custom/custom-cases.ts';
import { checkDrafts } from '../../machines/custom/draft-check.ts';
import { patchCases } from '../../machines/custom/patch-cases.ts';
import { jobsCases } from '../../machines/jobs/jobs-cases.ts';
import { checkJobs, checkSteps } from '../../machines/jobs/jobs-check.ts';
import { stepCases } from '../../machines/jobs/step-cases.ts';
import { checkCompaction } from '../../machines/kv/compaction-check.ts';
import { checkMassCompaction } from '../../machines/kv/mass-deletion-check.ts';
import {
  checkAborts,
  checkEncoding,
  checkKeys,
  checkRestores,
  checkVersionLookups,
} from '../../machines/kv/property-checks.ts';
import { checkCounts, checkKeysBelowFirst } from '../../machines/kv/range-count-check.ts';
import { checkHistoryRetention } from '../../machines/kv/retention-check.ts';
import { checkBatchExpiry } from '../../machines/leases/batch-expiry-check.ts';
import { leaseCases } from '../../machines/leases/lease-cases.ts';
import { eraseCases } from '../../machines/runtime/erase-cases.ts';
import { checkIdempotencyTable } from '../../machines/runtime/idempotency-table-check.ts';
import { legacyCases } from '../../machines/runtime/legacy/upgrade-cases.ts';
import { checkLogTime } from '../../machines/runtime/log-time.ts';
import { quotaCases } from '../../machines/runtime/quota-cases.ts';
import { retryCases } from '../../machines/runtime/retry-cases.ts';
import { checkRuntime } from '../../machines/runtime/runtime-check.ts';
import { checkUnreadable } from '../../machines/runtime/unreadable-check.ts';
import { fencingCases } from '../../machines/services/fencing-cases.ts';
import { imageCases } from '../../machines/services/image-cases.ts';
import { keptVolumeCases } from '../../machines/services/kept-volume-cases.ts';
import { checkRebalancing, unevenLoads } from '../../machines/services/rebalance-check.ts';
import { redeployCases } from '../../machines/services/redeploy-cases.ts';
import { rollbackCases } from '../../machines/services/rollback-cases.ts';
import { checkServices } from '../../machines/services/services-check.ts';
import { spreadCases } from '../../machines/services/spread-cases.ts';
import { updateCases } from '../../machines/services/update-cases.ts';
import { updatePolicyCases } from '../../machines/services/update-policy-cases.ts';
import { volumeCases } from '../../machines/services/volume-cases.ts';
import {
  checkAgentLeave,
  checkDrain,
  checkOutagePlacement,
  checkRestartPlacement,
} from '../../machines/services/volumes-check.ts';
import { digestCases } from '../../orchestrator/volumes/digest-cases.ts';
import { inventoryCases } from '../../orchestrator/volumes/inventory-cases.ts';
import { seedCases } from '../../orchestrator/volumes/seed-cases.ts';
import { type Checker, numberedCases } from '../checker.ts';

// Any counterexample kills a mutant, so shrinking it would only cost time.
fc.configureGlobal({ endOnFailure: true, seed: 1 });

/** Splits a fast-check property into cases, each with its own seed. */
const seededCases = (count: number, check: () => Promise<string | undefined>) =>
  numberedCases('seed', count, async seed => {
    const settings = fc.readConfigureGlobal();
    fc.configureGlobal({ ...settings, seed });
    try {
      return await check();
    } finally {
      fc.configureGlobal(settings);
    }
  });

/** Checkers for the state machines and their runtime. */
export const checkers: readonly Checker[] = [
  { name: 'legacy logs and snapshots', focus: 'legacy', cases: () => legacyCases },
  { name: 'logs of old levels', focus: 'legacy', cases: () => replayCases },
  { name: 'auth permission', focus: 'machines', cases: () => permissionCases },
  { name: 'auth enforcement', focus: 'machines', cases: () => enforcementCases },
  {
    name: 'auth administration',
    focus: 'machines',
    cases: () => administrationCases,
  },
  { name: 'auth passwords', focus: 'machines', cases: () => passwordCases },
  { name: 'memory quota', focus: 'machines', cases: () => quotaCases },
  { name: 'erasure', focus: 'machines', cases: () => eraseCases },
  { name: 'retry records', focus: 'machines', cases: () => retryCases },
  { name: 'custom machines', focus: 'machines', cases: () => customCases },
  { name: 'custom machine drafts', focus: 'machines', run: () => checkDrafts(10) },
  { name: 'custom machine patches', focus: 'machines', cases: () => patchCases },
  { name: 'log clock', focus: 'machines', run: () => checkLogTime(300) },
  { name: 'entries from newer versions', focus: 'machines', run: checkUnreadable },
  { name: 'idempotency table model', focus: 'machines', run: () => checkIdempotencyTable(40) },
  {
    name: 'state machine runtime model',
    focus: 'machines',
    cases: () => seededCases(300, () => checkRuntime(10)),
  },
  { name: 'history compaction', focus: 'keys', run: checkCompaction },
  { name: 'mass compaction', focus: 'keys', run: checkMassCompaction },
  { name: 'batch expiry', focus: 'keys', run: checkBatchExpiry },
  { name: 'history retention', focus: 'keys', run: checkHistoryRetention },
  { name: 'range count model', focus: 'keys', run: () => checkCounts(5) },
  { name: 'keys below a bulk-loaded map', focus: 'keys', run: checkKeysBelowFirst },
  { name: 'historical lookup cost', focus: 'keys', run: () => checkVersionLookups(10_000, 100) },
  { name: 'leases', focus: 'keys', cases: () => leaseCases },
  { name: 'key-value model', focus: 'keys', cases: () => seededCases(40, () => checkKeys(100)) },
  { name: 'aborted transactions', focus: 'keys', run: () => checkAborts(300) },
  { name: 'restored keys', focus: 'keys', run: () => checkRestores(300) },
  { name: 'large job batches', focus: 'jobs', cases: () => jobsCases },
  {
    name: 'BullMQ at its limits',
    focus: 'bullmq',
    cases: () => [...outcomeCases, ...mixedCases, ...sharedRuleCases, ...backlogCases],
  },
  { name: 'BullMQ rules', focus: 'bullmq', cases: () => [...bullmqCases, ...robustnessCases] },
  {
    name: 'BullMQ model',
    focus: 'bullmq',
    cases: () => numberedCases('seed', 100, seed => checkBullmq(1, seed)),
  },
  { name: 'jobs model', focus: 'jobs', run: () => checkJobs(100) },
  { name: 'steps', focus: 'jobs', cases: () => stepCases },
  { name: 'steps model', focus: 'jobs', run: () => checkSteps(100) },
  {
    ...{ name: 'services under uneven load', focus: 'services' },
    run: () => unevenLoads.map(checkRebalancing).find(failure => failure !== undefined),
  },
  {
    ...{ name: 'services with volumes', focus: 'services' },
    run: () =>
      checkRestartPlacement() ?? checkOutagePlacement() ?? checkAgentLeave() ?? checkDrain(),
  },
  { name: 'volumes and dependencies', focus: 'services', cases: () => volumeCases },
  { name: 'fencing', focus: 'services', cases: () => fencingCases },
  {
    ...{ name: 'kept data', focus: 'services' },
    cases: () => [...keptVolumeCases, ...inventoryCases, ...seedCases, ...digestCases],
  },
  { name: 'spreading', focus: 'services', cases: () => spreadCases },
  { name: 'pinned images', focus: 'services', cases: () => imageCases },
  { name: 'repeated deploys', focus: 'services', cases: () => redeployCases },
  { name: 'service updates', focus: 'services', cases: () => updateCases },
  { name: 'update policies', focus: 'services', cases: () => updatePolicyCases },
  { name: 'rollbacks', focus: 'services', cases: () => rollbackCases },
  { name: 'services model', focus: 'services', run: () => checkServices(60) },
  { name: 'operation encoding', focus: 'keys', run: () => checkEncoding(100) },
];
