import { type ResponseBody, routeRequest } from '../../api/calls/route-request.ts';
import { toStatusBody } from '../../api/cluster/status-body.ts';
import { fetchClusterView } from '../../client/cluster/cluster-view.ts';
import { formatHealth } from '../../client/cluster/health.ts';
import { formatQuotaSetters } from '../../common/conditions/quota-report.ts';
import { isAccessError } from '../../common/errors/cluster-error.ts';
import { formatBytes } from '../../common/format-bytes.ts';
import type { ClientOptions } from '../support/access.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import { Gateway } from '../support/gateway.ts';
import { print, printJson } from '../support/print.ts';
import { type Cell, printTable } from '../support/table.ts';
import { withClient } from '../support/with-client.ts';

type Status = ResponseBody<'GET /v1/cluster'>;
type Member = Status['members'][number];

const healthStyles = { GREEN: 'green', YELLOW: 'yellow', RED: 'red' } as const;

/** `gossip-raft status`: prints the cluster's health and one row per server. */
export async function showStatus(options: ClientOptions): Promise<void> {
  const status = await fetchStatus(options);
  if (status.health === 'RED') process.exitCode = 1;
  if (options.json === true) return printJson(status);
  printSummary(status);
  print('');
  const header = ['SERVER', 'ADDRESS', 'ROLE', 'PULLS FROM', 'APPLIED', 'LAG', 'VERSION'];
  const hasZones = status.members.some(({ zone }) => zone);
  printTable([
    [...header, ...(hasZones ? ['ZONE'] : [])].map(text => ({ text, style: 'dim' as const })),
    ...status.members.map(member => [
      ...toRow(member, status),
      ...(hasZones ? [member.zone || '-'] : []),
    ]),
  ]);
  if (status.health !== 'GREEN') print('\nRun "gossip-raft doctor" for causes and remedies.');
}

function fetchStatus(options: ClientOptions): Promise<Status> {
  if (options.url !== undefined) {
    return new Gateway(options.url, options).probe(
      routeRequest('GET /v1/cluster', { expects: 'members' }),
    );
  }
  return withClient(options, async (client, configuration) => {
    const view = await fetchClusterView(client);
    // The view shows servers that deny access as unreachable.
    if (view.members.every(({ reachable }) => !reachable)) {
      await client.authorize('monitor', commandTimeoutMs).catch((error: unknown) => {
        if (isAccessError(error)) throw error;
      });
    }
    return toStatusBody(view, configuration);
  });
}

function printSummary(status: Status): void {
  const { cluster, health, leader, term, commit_index: commitIndex, members, changes } = status;
  const { memory_used_bytes: used, memory_quota_bytes: quota } =
    members.find(({ id }) => id === leader) ?? {};
  const budgets = members.map(({ id, memory_budget_bytes: budgetBytes }) => ({ id, budgetBytes }));
  printTable([
    ['cluster', cluster],
    ['health', { text: formatHealth(status), style: healthStyles[health] ?? 'reset' }],
    ['leader', `${leader ?? 'none'}, term ${term}, commit index ${commitIndex}`],
    ...(quota
      ? [
          [
            'memory',
            `${formatBytes(used ?? 0)} of ${formatBytes(quota)}${formatQuotaSetters(quota, budgets)}`,
          ],
        ]
      : []),
    ...describeElectionTimeout(members),
    ...describePriorities(status),
    ...describeHold(members),
    ...changes.map(change => ['pending', change]),
  ]);
}

/** The configured timeout gets no row. */
export function describeElectionTimeout(members: readonly Member[]): string[][] {
  const lengthened = members.flatMap(
    ({ id, election_timeout_ms: timeoutMs, configured_election_timeout_ms: configuredMs }) =>
      timeoutMs && configuredMs && timeoutMs > configuredMs ? `${id}=${timeoutMs} ms` : [],
  );
  if (lengthened.length === 0) return [];
  return [
    ['timeout', `slow servers have lengthened the election timeout: ${lengthened.join(', ')}`],
  ];
}

/** Equal priorities have no effect, and get no row. */
export function describePriorities({
  members,
  transferred_from: formerLeader,
}: Status): string[][] {
  const voters = members.filter(({ voter }) => voter);
  if (new Set(voters.flatMap(({ priority }) => priority ?? [])).size < 2) return [];
  const list = voters.map(({ id, priority }) => `${id}=${priority ?? 'unknown'}`).join(', ');
  const override = `overridden by a manual transfer from ${formerLeader}, until a priority is edited or the leader stops`;
  return [['priority', formerLeader ? `${list}; ${override}` : list]];
}

function describeHold(members: readonly Member[]): string[][] {
  const holders = members.filter(member => member.held_command_level);
  if (holders.length === 0) return [];
  const level = Math.min(...holders.map(member => member.held_command_level ?? 0));
  return [['features', `held at level ${level} by ${holders.map(({ id }) => id).join(', ')}`]];
}

function toRow(member: Member, { commit_index: commitIndex }: Status): Cell[] {
  const { id, address, reachable, applied_index: applied } = member;
  return [
    id,
    address,
    formatRole(member),
    (reachable && member.sync_source) || '-',
    applied === null ? '-' : String(applied),
    applied === null ? '-' : String(Math.max(0, commitIndex - applied)),
    member.version ?? '-',
  ];
}

function formatRole({ reachable, role, standing, leaving }: Member): Cell {
  if (!reachable) return { text: 'unreachable', style: 'red' };
  const text = `${standing === 'voter' ? role : standing}${leaving ? ', leaving' : ''}`;
  return role === 'leader' ? { text, style: 'bold' } : text;
}
