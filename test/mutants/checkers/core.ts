import { failoverScenarios } from '../../consensus/election/failover-scenarios.ts';
import { validationScenarios } from '../../consensus/gossip/validation-scenarios.ts';
import { memoryAdmissionCases } from '../../consensus/membership/memory-admission-cases.ts';
import { leaseScenarios } from '../../consensus/reads/lease-scenarios.ts';
import { divergenceCases } from '../../consensus/recovery/divergence-cases.ts';
import { syncSourceScenarios } from '../../consensus/replication/sync-source-scenarios.ts';
import { safetyScenarios } from '../../consensus/safety-scenarios.ts';
import { explore } from '../../simulation/explorer/explorer.ts';
import { checkPullStreams, checkTailBytes } from '../../transport/peer/pull-streams.ts';
import { streamOwnerScenarios } from '../../transport/peer/stream-owner-scenarios.ts';
import { envelopeStreamCases } from '../../transport/wire/envelope-stream-cases.ts';
import { factCases } from '../../transport/wire/fact-cases.ts';
import { type Checker, scenarioCases } from '../checker.ts';
import { listUnitTests } from './unit-tests.ts';

/** Checkers for consensus and transport, cheapest first. */
export const checkers: readonly Checker[] = [
  {
    name: 'sender validation',
    modules: ['consensus'],
    cases: () => scenarioCases(validationScenarios),
  },
  {
    name: 'rare message interleavings',
    modules: ['consensus'],
    cases: () => scenarioCases(safetyScenarios),
  },
  { name: 'diverged servers', modules: ['consensus'], cases: () => divergenceCases },
  {
    name: 'leader failure detection',
    modules: ['consensus'],
    cases: () => scenarioCases(failoverScenarios),
  },
  {
    name: 'sync source selection',
    modules: ['consensus'],
    cases: () => scenarioCases(syncSourceScenarios),
  },
  {
    name: 'leader lease bounds',
    modules: ['consensus'],
    cases: () => scenarioCases(leaseScenarios),
  },
  { name: 'memory admission', modules: ['consensus'], cases: () => memoryAdmissionCases },
  {
    name: 'replication streams',
    modules: ['transport', 'consensus'],
    run: () => checkPullStreams(300) ?? checkTailBytes(),
  },
  { name: 'gossip fact encoding', modules: ['transport'], cases: () => factCases },
  {
    name: 'envelope streams',
    modules: ['transport', 'consensus'],
    cases: () => envelopeStreamCases,
  },
  {
    name: 'inbound stream ownership',
    modules: ['transport'],
    cases: () => scenarioCases(streamOwnerScenarios),
  },
  { name: 'consensus tests', modules: ['consensus'], cases: () => listUnitTests('consensus') },
  { name: 'explorer', modules: ['consensus'], run: exploreAll },
];

function exploreAll(): string | undefined {
  const bounds = { timeouts: 2, proposals: 0, crashes: 1, losses: 0, gossips: 0, inFlightMax: 2 };
  const { violation } = explore({ ...bounds, statesMax: 10_000 });
  return violation && `${violation.text}, after ${violation.path.length} actions`;
}
