import type { ServerCalls } from '../../client/connection/server-calls.ts';
import type { ConditionReport } from '../../common/conditions/condition.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { quoteForShell } from '../../common/shell-quote.ts';
import type { MemberChange } from '../../common/types.ts';
import { quorumSize } from '../../consensus/state/quorum.ts';
import type { Config } from '../../consensus/state/types.ts';
import { readConfig } from '../../transport/wire/gossip.ts';
import type { HeldEdit, ListedServers } from './edit-guard.ts';

/* The requests that `EditGuard` needs, and the report of an edit that it holds. */

const fileTimeoutMs = 2000;
/** Maximum number of changes that a report names. */
const listedChangesMax = 8;

/** Asks the leader, because this server may lag or may not be a member. */
export async function fetchLeaderConfig(calls: ServerCalls, timeoutMs: number): Promise<Config> {
  const { description } = await calls.callLeader(timeoutMs, async (connection, attemptMs) => {
    const reply = await connection.describe(attemptMs, { isBrief: true });
    if (reply.refused || reply.description?.leadsTerm !== undefined) return reply;
    // A follower does not refuse this request. A failed attempt continues the search for the leader.
    throw new Error(`${connection.id} is not the leader`);
  });
  if (description?.config) return readConfig(description.config);
  throw new ClusterError('noLeader', 'the leader did not report the members');
}

/** Returns the servers in a member's configuration file, or undefined if it reports none. */
export async function fetchListedServers(
  calls: ServerCalls,
  server: string,
): Promise<ListedServers | undefined> {
  const reply = await calls
    .callServer(server, connection => connection.describe(fileTimeoutMs, { wantsSettings: true }))
    .catch(() => undefined);
  const settings = reply?.description?.diagnostics?.settings;
  if (!settings || settings.listedServers.length === 0) return undefined;
  return new Map(
    settings.listedServers.map((id, index) => [
      id,
      {
        address: settings.listedAddresses[index] ?? '',
        isVoter: !settings.listedNonVoters.includes(id),
      },
    ]),
  );
}

export function describeHeldEdit(
  { displacements, earlierIds, supporters, voterCount }: HeldEdit,
  server: string,
  path: string,
): ConditionReport {
  const earlier =
    earlierIds.length === 0 ? '' : `, after recent edits that affected ${earlierIds.join(', ')}`;
  const commands = formatList(displacements.map(change => `"gossip-raft ${toCommand(change)}"`));
  return {
    code: 'configurationEditHeld',
    cause:
      `the configuration file of ${server} would ${formatList(displacements.map(toEffect))}` +
      `${earlier}; nothing of this edit is applied, because only ${supporters.length} of ` +
      `${voterCount} voters have it`,
    remedy:
      `If the edit is a mistake, restore ${path} on ${server}. Otherwise make the same edit on ` +
      `${quorumSize(voterCount)} of the voters, or add and promote the new voters and then ` +
      `confirm it with ${commands}.`,
  };
}

const formatList = (items: readonly string[]): string =>
  items.length > listedChangesMax
    ? `${items.slice(0, listedChangesMax).join(', ')} and ${items.length - listedChangesMax} more`
    : items.join(', ');

function toEffect(change: MemberChange): string {
  if (change.type === 'put') return `move ${change.id} to ${change.address}`;
  return `${change.type === 'setVoter' ? 'demote' : 'remove'} ${change.id}`;
}

const toCommand = (change: MemberChange): string =>
  change.type === 'put'
    ? `member add ${change.id} ${quoteForShell(change.address)}`
    : `member ${toEffect(change)}`;
