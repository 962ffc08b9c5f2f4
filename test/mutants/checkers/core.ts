import { explore } from '../../../src/simulation/explorer/explorer.ts';
import { checkDeadLeaders } from '../../consensus/election/failover-scenarios.ts';
import { checkMessageValidation } from '../../consensus/gossip/validation-scenarios.ts';
import { checkLeaseScenarios } from '../../consensus/reads/lease-scenarios.ts';
import { checkSources } from '../../consensus/replication/sync-source-scenarios.ts';
import { checkSafetyScenarios } from '../../consensus/safety-scenarios.ts';
import { findFailingCase } from '../../fixtures/cases.ts';
import { checkPullStreams, checkTailBytes } from '../../transport/peer/pull-streams.ts';
import { checkStreamOwners } from '../../transport/peer/stream-owner-scenarios.ts';
import { factCases } from '../../transport/wire/fact-cases.ts';
import type { Checker } from '../checker.ts';

/** Checkers for consensus and transport, cheapest first. */
export const checkers: readonly Checker[] = [
  {
    name: 'sender validation',
    modules: ['consensus'],
    run: () => checkMessageValidation()[0],
  },
  {
    name: 'rare message interleavings',
    modules: ['consensus'],
    run: () => checkSafetyScenarios()[0],
  },
  { name: 'leader failure detection', modules: ['consensus'], run: () => checkDeadLeaders()[0] },
  { name: 'sync source selection', modules: ['consensus'], run: () => checkSources()[0] },
  { name: 'leader lease bounds', modules: ['consensus'], run: () => checkLeaseScenarios()[0] },
  {
    name: 'replication streams',
    modules: ['transport', 'consensus'],
    run: () => checkPullStreams(300) ?? checkTailBytes(),
  },
  { name: 'gossip fact encoding', modules: ['transport'], run: () => findFailingCase(factCases) },
  { name: 'inbound stream ownership', modules: ['transport'], run: () => checkStreamOwners()[0] },
  { name: 'explorer', modules: ['consensus'], run: exploreAll },
];

function exploreAll(): string | undefined {
  const bounds = { timeouts: 2, proposals: 0, crashes: 1, gossips: 0, inFlightMax: 2 };
  const { violation } = explore({ ...bounds, statesMax: 10_000 });
  return violation && `${violation.text}, after ${violation.path.length} actions`;
}
