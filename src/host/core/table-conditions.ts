import { cacheLast } from '../../common/collections/cache-last.ts';
import type { PersistentMap } from '../../common/collections/persistent-map.ts';
import type { ConditionReport } from '../../common/conditions/condition.ts';
import { reportUsage } from '../../common/resource-usage.ts';
import { msPerSecond } from '../../common/units.ts';
import {
  authLimits,
  authSlot,
  type CertificateRecord,
  isTokenValid,
  listValues,
} from '../../machines/auth/state.ts';
import type { Slot, States } from '../../machines/contract/draft.ts';
import { customLimits } from '../../machines/custom/limits.ts';
import { customState, isActive, listRecords } from '../../machines/custom/state.ts';
import { jobsSlot } from '../../machines/jobs/state.ts';
import { schedulesMax, schedulesSlot } from '../../machines/schedules/machine.ts';
import { deploymentsMax, instancesMax } from '../../machines/services/deploy.ts';
import { publishedPortsMax } from '../../machines/services/node.ts';
import { servicesSlot } from '../../machines/services/state.ts';

type Table = readonly [items: string, count: number, max: number, remedy: string];

/** A limit in bytes is never reached exactly. From this fraction on, ordinary writes do not fit. */
const fullFraction = 0.98;

/** Reports the replicated tables that are full or nearly full. */
export const listTableConditions = (states: States, wallMs: number): ConditionReport[] =>
  [...listAuthTables(states, wallMs), ...listWorkTables(states)]
    .flatMap(([items, count, max, remedy]) => {
      const reports = reportUsage('table', { count, max }, { owner: 'the cluster', items, remedy });
      const isFull = items.startsWith('bytes') && count >= fullFraction * max;
      return isFull ? reports.map(report => ({ ...report, code: 'tableFull' as const })) : reports;
    })
    .map(report => ({ ...report, servers: [] }));

const getState = <State extends object>(states: States, { name }: Slot<State>): State =>
  states[name] as State;

/**
 * Returns a function that counts the entries that a full table would keep. It scans only a table near
 * its limit, and at most once per second.
 */
function countKept<Value extends object>(
  max: number,
  isKept: (value: Value, wallMs: number) => boolean,
): (table: PersistentMap<Value>, wallMs: number) => number {
  const scan = cacheLast(
    (table: PersistentMap<Value>, wallMs: number) =>
      listValues(table).filter(value => isKept(value, wallMs)).length,
  );
  return (table, wallMs) =>
    table.size < max / 2 ? table.size : scan(table, wallMs - (wallMs % msPerSecond));
}

const countTokens = countKept(authLimits.tokens, isTokenValid);
const countCertificates = countKept<CertificateRecord>(
  authLimits.certificates,
  (record, wallMs) => record.expiresAtMs >= wallMs,
);

function listAuthTables(states: States, wallMs: number): Table[] {
  const { users, roles, tokens, certificates, invitations } = getState(states, authSlot);
  return [
    ['users', users.size, authLimits.users, 'Remove unused users with "gossip-raft user remove".'],
    ['roles', roles.size, authLimits.roles, 'Remove unused roles with "gossip-raft role remove".'],
    [
      'valid tokens',
      countTokens(tokens, wallMs),
      authLimits.tokens,
      'Revoke unused tokens with "gossip-raft token revoke", and give new ones a lifetime.',
    ],
    [
      'member and revoked certificates',
      countCertificates(certificates, wallMs),
      authLimits.certificates,
      'Issue certificates with a shorter lifetime: a record is kept until its certificate expires.',
    ],
    ['open invitations', invitations.size, authLimits.invitations, 'Use or revoke invitations.'],
  ];
}

function listWorkTables(states: States): Table[] {
  const { table, bytesMax } = getState(states, jobsSlot);
  const { schedules } = getState(states, schedulesSlot);
  const { deployments } = getState(states, servicesSlot);
  const units = listValues(deployments).flatMap(({ plan }) => plan.units.map(({ unit }) => unit));
  const instanceCount = units.reduce((sum, { replicas }) => sum + replicas, 0);
  const portCount = units.reduce((sum, { publishes }) => sum + publishes.length, 0);
  const machines = listRecords(customState(states)).filter(isActive);
  return [
    [
      'bytes of jobs',
      table.bytes,
      bytesMax,
      'Remove finished jobs, lower the "keep" of queues, add workers, or raise limits.jobsMaxBytes.',
    ],
    ['schedules', schedules.size, schedulesMax, 'Delete unused schedules.'],
    ['deployments', deployments.size, deploymentsMax, 'Remove unused deployments.'],
    ['instances', instanceCount, instancesMax, 'Scale down or remove deployments.'],
    ['published ports', portCount, publishedPortsMax, 'Put several services behind one port.'],
    ...machines.map(
      ({ name, state }): Table => [
        `bytes in the state machine ${name}`,
        state.bytes,
        customLimits.stateBytes,
        'Run commands that delete data from its state, or migrate it to a smaller one.',
      ],
    ),
  ];
}
