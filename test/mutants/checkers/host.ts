import { agentCases } from '../../agent/agent-cases.ts';
import { brokenCase } from '../../fixtures/cases.ts';
import { admissionCases } from '../../host/admission-cases.ts';
import { expiryCases } from '../../host/expiry-cases.ts';
import { jobDispatcherCases } from '../../host/job-dispatcher-cases.ts';
import { leaseCheckpointCases } from '../../host/lease-checkpoint-cases.ts';
import { leaseKeeperCases } from '../../host/lease-keeper-cases.ts';
import { leaseReadCases } from '../../host/lease-read-cases.ts';
import { levelCases } from '../../host/level-cases.ts';
import { quotaManagerCases } from '../../host/quota-manager-cases.ts';
import { schedulerCases } from '../../host/scheduler-cases.ts';
import { upgradingCases } from '../../host/upgrading-cases.ts';
import type { Checker } from '../checkers.ts';

/** What a server does beside the core. */
export const checkers: readonly Checker[] = [
  { name: 'choice of the quota', rooms: ['host'], run: () => brokenCase(quotaManagerCases) },
  { name: 'reads by lease', rooms: ['host'], run: () => brokenCase(leaseReadCases) },
  {
    name: 'lease checkpoints',
    rooms: ['host', 'machines'],
    run: () => brokenCase(leaseCheckpointCases),
  },
  { name: 'agents', rooms: ['orchestrator'], run: () => brokenCase(agentCases) },
  {
    name: 'what a leader counts and decides alone',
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
