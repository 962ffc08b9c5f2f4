import { continuousBackupCases } from '../../backup/cases.ts';
import { runTrial } from '../../backup/restore/restore-trial.ts';
import { editGuardCases } from '../../cli/run/edit-guard-cases.ts';
import { admissionCases } from '../../host/core/admission-cases.ts';
import { boundedReadCases } from '../../host/core/bounded-read-cases.ts';
import { featureLevelCases } from '../../host/core/feature-level-cases.ts';
import { leaseReadCases } from '../../host/core/lease-read-cases.ts';
import { midEntryCases } from '../../host/core/mid-entry-cases.ts';
import { quotaManagerCases } from '../../host/core/quota-manager-cases.ts';
import { snapshotterCases } from '../../host/core/snapshotter-cases.ts';
import { upgradingCases } from '../../host/core/upgrading-cases.ts';
import { watchCases } from '../../host/core/watch-cases.ts';
import { executorCases } from '../../host/custom/executor-cases.ts';
import { managerCases } from '../../host/custom/manager-cases.ts';
import { expiryCases } from '../../host/expiry-cases.ts';
import { hashCases } from '../../host/integrity/hash-cases.ts';
import { verifierCases } from '../../host/integrity/verifier-cases.ts';
import { jobDispatcherCases } from '../../host/jobs/dispatcher-cases.ts';
import { schedulerCases } from '../../host/jobs/scheduler-cases.ts';
import { leaseCheckpointCases } from '../../host/leases/lease-checkpointer-cases.ts';
import { leaseManagerCases } from '../../host/leases/lease-manager-cases.ts';
import { longEntryCases } from '../../host/leases/long-entry-cases.ts';
import { retentionCases } from '../../host/retention/retention-cases.ts';
import { clockStepCases } from '../../host/time/clock-step-cases.ts';
import { stallCases } from '../../host/time/stall-cases.ts';
import { agentCases } from '../../orchestrator/agent/agent-cases.ts';
import { watchdogCases } from '../../orchestrator/watchdog/watchdog-cases.ts';
import { type Checker, numberedCases } from '../checker.ts';

/** Checkers for the host and the orchestrator agent. */
export const checkers: readonly Checker[] = [
  { name: 'configuration edits', modules: ['cli'], cases: () => editGuardCases },
  { name: 'quota selection', modules: ['host'], cases: () => quotaManagerCases },
  { name: 'machine rollout', modules: ['host'], cases: () => managerCases },
  { name: 'machine effects', modules: ['host', 'machines', 'server'], cases: () => executorCases },
  { name: 'state hashes', modules: ['host', 'machines'], cases: () => hashCases },
  { name: 'state comparison', modules: ['host'], cases: () => verifierCases },
  { name: 'journal retention', modules: ['host'], cases: () => retentionCases },
  { name: 'bounded reads', modules: ['host'], cases: () => boundedReadCases },
  { name: 'snapshot capture', modules: ['host'], cases: () => snapshotterCases },
  { name: 'half-applied entries', modules: ['host', 'machines'], cases: () => midEntryCases },
  { name: 'long entries', modules: ['host'], cases: () => longEntryCases },
  { name: 'slow watchers', modules: ['host'], cases: () => watchCases },
  { name: 'lease reads', modules: ['host'], cases: () => leaseReadCases },
  {
    name: 'lease checkpoints',
    modules: ['host', 'machines'],
    cases: () => leaseCheckpointCases,
  },
  {
    name: 'clock steps and stalls',
    modules: ['host', 'machines', 'consensus'],
    cases: () => [...clockStepCases, ...stallCases],
  },
  { name: 'watchdog', modules: ['orchestrator'], cases: () => watchdogCases },
  { name: 'agents', modules: ['orchestrator'], cases: () => agentCases },
  {
    name: 'leader timers and admission control',
    modules: ['host', 'common'],
    cases: () => [
      ...jobDispatcherCases,
      ...schedulerCases,
      ...leaseManagerCases,
      ...expiryCases,
      ...admissionCases,
      ...featureLevelCases,
      ...upgradingCases,
    ],
  },
  {
    name: 'continuous backup',
    modules: ['backup', 'host', 'machines'],
    cases: () => continuousBackupCases,
  },
  {
    name: 'backup trials',
    modules: ['backup'],
    cases: () => numberedCases('seed', 10, async seed => void (await runTrial(seed, 'faults'))),
  },
  {
    name: 'rollback trials',
    modules: ['backup'],
    cases: () => numberedCases('seed', 10, async seed => void (await runTrial(seed, 'rollbacks'))),
  },
];
