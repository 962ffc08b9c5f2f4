import { setTimeout as wait } from 'node:timers/promises';
import { type ClusterView, fetchClusterView } from '../../client/cluster/cluster-view.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import {
  type PutChange,
  planAddition,
  planReplacement,
  planVoting,
} from '../../client/write/change-members.ts';
import { encodeAddress, findAddressError } from '../../common/addresses.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { invalidServerNameMessage, serverNamePattern } from '../../common/server-name.ts';
import type { MemberChange, NodeId } from '../../common/types.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import type { ClientOptions } from '../support/access.ts';
import { print, printNotice, printResult } from '../support/print.ts';
import { commandTimeoutMs as timeoutMs, withClient } from '../support/with-client.ts';

const pollIntervalMs = 200;

type ChangeOptions = ClientOptions & {
  readonly wait: boolean;
  /** Seconds without progress after which the command stops waiting. */
  readonly timeout: number;
};

/** `gossip-raft member list`: prints the members and pending membership changes. */
export async function listMembers(options: ClientOptions): Promise<void> {
  await withClient(options, async client => {
    await client.currentConfig(timeoutMs);
    const { members, leader, changes } = await fetchClusterView(client);
    const idColumnWidth = Math.max(...members.map(({ id }) => id.length));
    const roleColumnWidth = Math.max(7, ...members.map(({ standing }) => standing.length));
    for (const { id, address, standing, reachable, isLeaving } of members) {
      const role = id === leader ? 'leader' : standing;
      const unreachableSuffix = reachable ? '' : '  (cannot be reached)';
      printResult(
        options,
        { id, address, standing, leader: id === leader, reachable, leaving: isLeaving },
        `${id.padEnd(idColumnWidth)}  ${role.padEnd(roleColumnWidth)}  ${address}${unreachableSuffix}`,
      );
    }
    for (const change of changes) printProgress(options, change);
  });
}

/** `gossip-raft member add NAME [ADDRESS]` */
export async function addMember(
  id: string,
  address: string | undefined,
  options: ChangeOptions & { readonly nonVoter?: boolean },
): Promise<void> {
  await submitMemberChanges(options, (client, configuration) =>
    planAddition(
      buildPutChange(configuration, id, address),
      options.nonVoter === true ? false : undefined,
      configuration.nodes[id],
      () => client.currentConfig(timeoutMs),
    ),
  );
}

/** `gossip-raft member promote NAME` and `member demote NAME` */
export const setVoter = (name: string, isVoter: boolean, options: ChangeOptions): Promise<void> =>
  submitMemberChanges(options, async client => {
    const { id } = await client.member(name, timeoutMs);
    return planVoting(id, isVoter);
  });

/** `gossip-raft member remove NAME` */
export const removeMember = (name: string, options: ChangeOptions): Promise<void> =>
  submitMemberChanges(options, async client => {
    const { id } = await client.member(name, timeoutMs);
    return [{ type: 'remove', id }];
  });

/**
 * `gossip-raft member replace NAME`: lets the member rejoin with an empty data directory, or swaps
 * it for another server in one request.
 */
export async function replaceMember(
  name: string,
  options: ChangeOptions & {
    readonly with?: string;
    readonly address?: string;
    readonly force?: boolean;
  },
): Promise<void> {
  const { with: replacement, address } = options;
  if (address !== undefined && replacement === undefined) {
    throw new StartupError(
      '--address requires --with NAME; to change the address of a member, use ' +
        `"gossip-raft member add ${name} ${address}"`,
    );
  }
  if (replacement === name) {
    throw new StartupError(
      `${name} cannot replace itself; omit --with to let it rejoin with an empty data directory`,
    );
  }
  await submitMemberChanges(options, async (client, configuration) => {
    const member = await client.member(name, timeoutMs);
    if (replacement !== undefined) {
      const put = buildPutChange(configuration, replacement, address);
      const plan = planReplacement(await client.currentConfig(timeoutMs), member, put);
      if (typeof plan !== 'string') return plan;
      throw new StartupError(
        `${plan}; name a new server, or use "gossip-raft member remove ${name}"`,
      );
    }
    if (options.force !== true && (await client.hasDataDirectory(member))) {
      throw new StartupError(
        `${name} is still running and would lose its data if it were replaced; stop ` +
          `${name} first, or pass --force`,
      );
    }
    const { id, directoryId } = member;
    return directoryId === undefined ? [] : [{ type: 'replace', id, directoryId }];
  });
}

/** Builds the change that adds or moves a member. `address` defaults to the configured address. */
function buildPutChange(
  { nodes, path }: LoadedConfiguration,
  id: string,
  address: string | undefined,
): PutChange {
  if (!serverNamePattern.test(id)) {
    throw new StartupError(`${invalidServerNameMessage}, got ${JSON.stringify(id.slice(0, 64))}`);
  }
  const node = nodes[id];
  const memberAddress = address ?? (node === undefined ? undefined : encodeAddress(node));
  if (memberAddress === undefined) {
    throw new StartupError(`${path} lists no server "${id}"; pass its address as host:port`);
  }
  const problem = findAddressError(memberAddress);
  if (problem !== undefined) throw new StartupError(problem);
  return { type: 'put', id: id as NodeId, address: memberAddress };
}

async function submitMemberChanges(
  options: ChangeOptions,
  buildChanges: (
    client: ClusterClient,
    configuration: LoadedConfiguration,
  ) => Promise<readonly MemberChange[]>,
): Promise<void> {
  await withClient(options, async (client, configuration) => {
    await client.changeMembers(await buildChanges(client, configuration), timeoutMs);
    if (options.wait) await showProgress(client, options);
    else printResult(options, { done: false }, 'accepted; GET /v1/cluster shows the progress');
  });
}

/** Prints pending membership changes until all complete. Throws if progress stalls. */
async function showProgress(client: ClusterClient, options: ChangeOptions): Promise<void> {
  const { timeout: timeoutSeconds } = options;
  let lastStatus = '';
  let lastProgressAtMs = performance.now();
  for (;;) {
    const { changes, members, leader } = await refreshView(client);
    if (changes.length === 0 && leader !== undefined) {
      const ids = members.map(({ id }) => id);
      printResult(
        options,
        { done: true, members: ids, leader },
        `done: ${ids.join(', ')}; ${leader} is the leader`,
      );
      return;
    }
    const statusText = changes.join('\n');
    if (statusText !== lastStatus && statusText !== '') printProgress(options, statusText);
    if (statusText !== lastStatus) lastProgressAtMs = performance.now();
    lastStatus = statusText;
    if (performance.now() - lastProgressAtMs > 1000 * timeoutSeconds) {
      const pendingSummary = changes.join(', ') || 'there is no leader';
      throw new StartupError(
        `no progress for ${timeoutSeconds} s: ${pendingSummary}; the change is still pending, ` +
          'check it with "gossip-raft member list"',
      );
    }
    await wait(pollIntervalMs);
  }
}

/** Returns the cluster view. Uses the last known membership if no leader responds. */
async function refreshView(client: ClusterClient): Promise<ClusterView> {
  await client.currentConfig(timeoutMs).catch(() => undefined);
  return fetchClusterView(client);
}

const printProgress = ({ json }: ClientOptions, line: string): void =>
  json === true ? printNotice(line) : print(line);
