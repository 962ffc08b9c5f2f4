import { setTimeout as wait } from 'node:timers/promises';
import type { RouteCall } from '../../api/calls/route-request.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import { encodeAddress, findAddressError } from '../../common/addresses.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { invalidServerNameMessage, serverNamePattern } from '../../common/server-name.ts';
import { quoteForShell } from '../../common/shell-quote.ts';
import type { ClientOptions } from '../support/access.ts';
import { type Api, createApiRunner } from '../support/api.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import { fetchConfiguration } from '../support/discover-cluster.ts';
import { Gateway } from '../support/gateway.ts';
import { print, printNotice, printResult } from '../support/print.ts';

const pollIntervalMs = 200;
const withMembers = createApiRunner(() => import('../../gateway/cluster/routes.ts'));
const repeatable = { isRepeatable: true };

type ChangeOptions = ClientOptions & {
  readonly wait: boolean;
  /** Seconds without progress after which the command stops waiting. */
  readonly timeout: number;
};

/** `gossip-raft leader transfer [TO]` */
export const transferLeadership = (to: string | undefined, options: ClientOptions): Promise<void> =>
  withMembers(options, async api => {
    // Without a target, a second transfer would move the leadership on.
    const { leader } = await api.call(
      'POST /v1/leader/transfer',
      { body: { to }, expects: 'took_ms' },
      { isRepeatable: to !== undefined },
    );
    printResult(options, { leader }, `${leader} is the leader`);
  });

/** `gossip-raft member list`: prints the members and pending membership changes. */
export async function listMembers(options: ClientOptions): Promise<void> {
  await withMembers(options, async api => {
    await api.servers?.client.currentConfig(commandTimeoutMs);
    const { members, leader, changes } = await api.call('GET /v1/cluster', { expects: 'members' });
    if (api.servers === undefined && !members.some(({ reachable }) => reachable))
      throw new ClusterError('noLeader', 'no cluster member is reachable');
    const idColumnWidth = Math.max(...members.map(({ id }) => id.length));
    const roleColumnWidth = Math.max(7, ...members.map(({ standing }) => standing.length));
    for (const { id, address, standing, reachable, leaving } of members) {
      const role = id === leader ? 'leader' : standing;
      const unreachableSuffix = reachable ? '' : '  (cannot be reached)';
      printResult(
        options,
        { id, address, standing, leader: id === leader, reachable, leaving },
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
  options: ChangeOptions & { readonly nonVoter?: boolean; readonly force?: boolean },
): Promise<void> {
  const voter = options.nonVoter === true ? false : undefined;
  const submit = async (api: Api) =>
    putMember(api, id, {
      address: await resolveAddress(api, id, address),
      voter,
      force: options.force,
    });
  await changeMembers(options, submit, id);
}

const putMember = (
  api: Api,
  id: string,
  body: NonNullable<RouteCall<'PUT /v1/members/{id}'>['body']>,
) => api.call('PUT /v1/members/{id}', { params: { id }, body, expects: 'accepted' }, repeatable);

/** `gossip-raft member promote NAME` and `member demote NAME` */
export const setVoter = (id: string, voter: boolean, options: ChangeOptions): Promise<void> =>
  changeMembers(options, api => putMember(api, id, { voter }));

/** `gossip-raft member remove NAME` */
export function removeMember(
  id: string,
  options: ChangeOptions & { readonly force?: boolean },
): Promise<void> {
  const call = { params: { id }, query: { force: options.force }, expects: 'accepted' } as const;
  return changeMembers(options, api => api.call('DELETE /v1/members/{id}', call, repeatable));
}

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
        `"gossip-raft member add ${name} ${quoteForShell(address)}"`,
    );
  }
  if (replacement === name) {
    throw new StartupError(
      `${name} cannot replace itself; omit --with to let it rejoin with an empty data directory`,
    );
  }
  const submit = async (api: Api) => {
    const body =
      replacement === undefined
        ? { force: options.force === true }
        : {
            with: replacement,
            address: await resolveAddress(api, replacement, address),
            force: options.force,
          };
    await submitReplacement(api, name, body);
  };
  await changeMembers(options, submit, replacement ?? name);
}

/**
 * The cluster needs an election timeout to notice that a member has stopped. The request is
 * therefore repeated until it is accepted, or until any server hears from the member again.
 */
export async function submitReplacement(
  api: Api,
  name: string,
  body: NonNullable<RouteCall<'POST /v1/members/{id}/replace'>['body']>,
): Promise<unknown> {
  const call = { params: { id: name }, body, expects: 'accepted' } as const;
  const startedAtMs = performance.now();
  for (;;) {
    try {
      return await api.call('POST /v1/members/{id}/replace', call, repeatable);
    } catch (error) {
      const seemsAlive = error instanceof RequestProblem && error.code === 'stillThere';
      if (!seemsAlive || !(await isSilentFor(api, name, performance.now() - startedAtMs)))
        throw addAdvice(error, name);
    }
    await wait(pollIntervalMs);
  }
}

async function isSilentFor(api: Api, name: string, durationMs: number): Promise<boolean> {
  const { members } = await api.call('GET /v1/cluster', { expects: 'members' });
  return members.some(({ id, age_ms: ageMs }) => id === name && ageMs > durationMs);
}

function addAdvice(error: unknown, name: string): unknown {
  if (!(error instanceof RequestProblem)) return error;
  if (error.code === 'alreadyMember')
    return new StartupError(
      `${error.message}; name a new server, or use "gossip-raft member remove ${name}"`,
    );
  if (error.code !== 'stillThere') return error;
  return new StartupError(
    `${name} is still running and would lose its data if it were replaced; stop ` +
      `${name} first, or pass --force`,
  );
}

/** Validates a new member's name and address. The address defaults to the configured one. */
async function resolveAddress(
  { target }: Api,
  id: string,
  address: string | undefined,
): Promise<string> {
  if (!serverNamePattern.test(id)) {
    throw new StartupError(`${invalidServerNameMessage}, got ${JSON.stringify(id.slice(0, 64))}`);
  }
  const { nodes, path } =
    target instanceof Gateway ? await fetchConfiguration(target) : target.configuration;
  const node = nodes[id];
  const memberAddress = address ?? (node === undefined ? undefined : encodeAddress(node));
  if (memberAddress === undefined) {
    throw new StartupError(`${path} lists no server "${id}"; pass its address as host:port`);
  }
  const problem = findAddressError(memberAddress);
  if (problem !== undefined) throw new StartupError(problem);
  return memberAddress;
}

async function changeMembers(
  options: ChangeOptions,
  submit: (api: Api) => Promise<unknown>,
  addedId?: string,
): Promise<void> {
  await withMembers(options, async api => {
    await awaitVerification(options, () => submit(api));
    if (options.wait) await showProgress(api, options, addedId);
    else printResult(options, { done: false }, 'accepted; GET /v1/cluster shows the progress');
  });
}

/** Repeats a request for as long as the members verify their archives, which can take hours. */
async function awaitVerification(
  options: ClientOptions,
  submit: () => Promise<unknown>,
): Promise<unknown> {
  for (let isFirst = true; ; isFirst = false) {
    try {
      return await submit();
    } catch (error) {
      const isRefusal = error instanceof ClusterError || error instanceof RequestProblem;
      if (!isRefusal || error.code !== 'verifying') throw error;
      if (isFirst) printProgress(options, error.message);
    }
    await wait(pollIntervalMs);
  }
}

/** Prints pending membership changes until all complete. Throws if progress stalls, or if the
 * leader does not admit the server `addedId`. */
async function showProgress(
  api: Api,
  options: ChangeOptions,
  addedId: string | undefined,
): Promise<void> {
  const { timeout: timeoutSeconds } = options;
  let lastStatus = '';
  let lastProgressAtMs = performance.now();
  for (;;) {
    const membership = await pollMembership(api, 1000 * timeoutSeconds);
    const { changes, members, leader, conditions } = membership;
    const refusal = conditions.find(
      ({ code, servers }) => code === 'joinerTooSmall' && servers.some(id => id === addedId),
    );
    if (refusal !== undefined) throw new StartupError(`${refusal.cause}. ${refusal.remedy}`);
    if (changes.length === 0 && leader !== null) {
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

/** Reads the cluster's status, and bears with an outage for at least `timeoutMs`. */
async function pollMembership(api: Api, timeoutMs: number) {
  // Uses the last known membership if no server responds.
  await api.servers?.client.currentConfig(commandTimeoutMs).catch(() => undefined);
  const options = { timeoutMs: Math.max(timeoutMs, commandTimeoutMs) };
  return await api
    .call('GET /v1/cluster', { expects: 'members' }, options)
    .catch((cause: Error) => {
      const advice = 'check it with "gossip-raft member list" through another gateway';
      throw new StartupError(`the change was accepted, but ${cause.message}; ${advice}`, { cause });
    });
}

const printProgress = ({ json }: ClientOptions, line: string): void =>
  json === true ? printNotice(line) : print(line);
