import { explore } from '../../../src/simulation/explorer/explorer.ts';
import { checkDeadLeaders } from '../../consensus/dead-leader-schedules.ts';
import { checkLeaseSchedules } from '../../consensus/lease-schedules.ts';
import { checkNarrowSchedules } from '../../consensus/narrow-schedules.ts';
import { checkSources } from '../../consensus/source-schedules.ts';
import { checkWhoseMessage } from '../../consensus/whose-message.ts';
import { brokenCase } from '../../fixtures/cases.ts';
import { factCases } from '../../transport/fact-cases.ts';
import { checkPullStreams, checkTailBytes } from '../../transport/pull-streams.ts';
import { checkStreamOwners } from '../../transport/stream-owners.ts';
import type { Checker } from '../checker.ts';

/** Checkers for consensus and transport, cheapest first. */
export const checkers: readonly Checker[] = [
  {
    name: 'sender validation',
    rooms: ['consensus'],
    run: () => checkWhoseMessage()[0],
  },
  {
    name: 'rare message interleavings',
    rooms: ['consensus'],
    run: () => checkNarrowSchedules()[0],
  },
  { name: 'leader failure detection', rooms: ['consensus'], run: () => checkDeadLeaders()[0] },
  { name: 'sync source selection', rooms: ['consensus'], run: () => checkSources()[0] },
  { name: 'leader lease bounds', rooms: ['consensus'], run: () => checkLeaseSchedules()[0] },
  {
    name: 'replication streams',
    rooms: ['transport', 'consensus'],
    run: () => checkPullStreams(300) ?? checkTailBytes(),
  },
  { name: 'gossip fact encoding', rooms: ['transport'], run: () => brokenCase(factCases) },
  { name: 'inbound stream ownership', rooms: ['transport'], run: () => checkStreamOwners()[0] },
  { name: 'explorer', rooms: ['consensus'], run: exploreAll },
];

function exploreAll(): string | undefined {
  const bounds = { timeouts: 2, proposals: 0, crashes: 1, gossips: 0, inFlightMax: 2 };
  const { violation } = explore({ ...bounds, statesMax: 10_000 });
  return violation && `${violation.text}, after ${violation.path.length} actions`;
}
