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

/** The core and its transport. The cheap ones first. */
export const checkers: readonly Checker[] = [
  {
    name: 'what is believed from whom',
    rooms: ['consensus'],
    run: () => checkWhoseMessage()[0],
  },
  { name: 'narrow schedules', rooms: ['consensus'], run: () => checkNarrowSchedules()[0] },
  { name: 'dead leaders', rooms: ['consensus'], run: () => checkDeadLeaders()[0] },
  { name: 'sources of pullers', rooms: ['consensus'], run: () => checkSources()[0] },
  { name: 'leases that are too long', rooms: ['consensus'], run: () => checkLeaseSchedules()[0] },
  {
    name: 'streams of pullers',
    rooms: ['transport', 'consensus'],
    run: () => checkPullStreams(300) ?? checkTailBytes(),
  },
  { name: 'facts as bytes', rooms: ['transport'], run: () => brokenCase(factCases) },
  { name: 'whose streams', rooms: ['transport'], run: () => checkStreamOwners()[0] },
  { name: 'explorer', rooms: ['consensus'], run: exploreAll },
];

function exploreAll(): string | undefined {
  const bounds = { timeouts: 2, proposals: 0, crashes: 1, gossips: 0, inFlightMax: 2 };
  const { violation } = explore({ ...bounds, statesMax: 10_000 });
  return violation && `${violation.text}, after ${violation.path.length} actions`;
}
