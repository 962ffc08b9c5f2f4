import { brokenCase } from '../../fixtures/cases.ts';
import { admissionCases } from '../../host/core/admission-cases.ts';
import { quotaManagerCases } from '../../host/core/quota-manager-cases.ts';
import { upgradingCases } from '../../host/core/upgrading-cases.ts';
import { expiryCases } from '../../host/expiry-cases.ts';
import { jobDispatcherCases } from '../../host/jobs/dispatcher-cases.ts';
import { schedulerCases } from '../../host/jobs/scheduler-cases.ts';
import { leaseCheckpointCases } from '../../host/lease-checkpoint-cases.ts';
import { leaseReadCases } from '../../host/lease-read-cases.ts';
import { leaseKeeperCases } from '../../host/leases/lease-manager-cases.ts';
import { levelCases } from '../../host/level-cases.ts';
import { agentCases } from '../../orchestrator/agent/agent-cases.ts';
import type { Checker } from '../checker.ts';

/** Checkers for the host and the orchestrator agent. */
export const checkers: readonly Checker[] = [
  { name: 'quota selection', rooms: ['host'], run: () => brokenCase(quotaManagerCases) },
  { name: 'lease reads', rooms: ['host'], run: () => brokenCase(leaseReadCases) },
  {
    name: 'lease checkpoints',
    rooms: ['host', 'machines'],
    run: () => brokenCase(leaseCheckpointCases),
  },
  { name: 'agents', rooms: ['orchestrator'], run: () => brokenCase(agentCases) },
  {
    name: 'leader timers and admission control',
    rooms: ['host', 'common'],
    run: () =>
      brokenCase([
        ...jobDispatcherCases,
        ...schedulerCases,
        ...leaseKeeperCases,
        ...expiryCases,
        ...admissionCases,
        ...levelCases,
        ...upgradingCases,
      ]),
  },
];
