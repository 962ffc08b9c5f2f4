import { setTimeout as wait } from 'node:timers/promises';
import { type PutChange, withForce } from '../../client/write/change-members.ts';
import { encodeAddress, findAddressError } from '../../common/addresses.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { invalidServerNameMessage, serverNamePattern } from '../../common/server-name.ts';
import type { NodeId } from '../../common/types.ts';
import type { ClientOptions } from '../support/access.ts';
import { print, printNotice, printResult } from '../support/print.ts';
import { type Backends, withBackend } from '../support/with-backend.ts';
import { createGatewayMembers } from './gateway-members.ts';
import { createGrpcMembers } from './grpc-members.ts';
import type { MemberBackend } from './member-backend.ts';

const pollIntervalMs = 200;
const backends: Backends<MemberBackend> = {
  grpc: createGrpcMembers,
  gateway: createGatewayMembers,
};

type ChangeOptions = ClientOptions & {
  readonly wait: boolean;
  /** Seconds without progress after which the command stops waiting. */
  readonly timeout: number;
};

/** `gossip-raft leader transfer [TO]` */
export const transferLeadership = (to: string | undefined, options: ClientOptions): Promise<void> =>
  withBackend(options, backends, async backend => {
    const leader = await backend.transferLeadership(to);
    printResult(options, { leader }, `${leader} is the leader`);
  });

/** `gossip-raft member list`: prints the members and pending membership changes. */
export async function listMembers(options: ClientOptions): Promise<void> {
  await withBackend(options, backends, async backend => {
    const { members, leader, changes } = await backend.getMembership();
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
  const isVoter = options.nonVoter === true ? false : undefined;
  await changeMembers(
    options,
    async backend =>
      backend.add(withForce(await buildPutChange(backend, id, address), options.force), isVoter),
    id,
  );
}

/** `gossip-raft member promote NAME` and `member demote NAME` */
export const setVoter = (name: string, isVoter: boolean, options: ChangeOptions): Promise<void> =>
  changeMembers(options, backend => backend.setVoter(name, isVoter));

/** `gossip-raft member remove NAME` */
export const removeMember = (name: string, options: ChangeOptions): Promise<void> =>
  changeMembers(options, backend => backend.remove(name));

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
  await changeMembers(
    options,
    async backend =>
      replacement === undefined
        ? backend.resetDirectory(name, options.force === true)
        : backend.replace(
            name,
            withForce(await buildPutChange(backend, replacement, address), options.force),
          ),
    replacement ?? name,
  );
}

/** Builds the change that adds or moves a member. `address` defaults to the configured address. */
async function buildPutChange(
  backend: MemberBackend,
  id: string,
  address: string | undefined,
): Promise<PutChange> {
  if (!serverNamePattern.test(id)) {
    throw new StartupError(`${invalidServerNameMessage}, got ${JSON.stringify(id.slice(0, 64))}`);
  }
  const { nodes, path } = await backend.getConfiguration();
  const node = nodes[id];
  const memberAddress = address ?? (node === undefined ? undefined : encodeAddress(node));
  if (memberAddress === undefined) {
    throw new StartupError(`${path} lists no server "${id}"; pass its address as host:port`);
  }
  const problem = findAddressError(memberAddress);
  if (problem !== undefined) throw new StartupError(problem);
  return { type: 'put', id: id as NodeId, address: memberAddress };
}

async function changeMembers(
  options: ChangeOptions,
  submit: (backend: MemberBackend) => Promise<void>,
  addedId?: string,
): Promise<void> {
  await withBackend(options, backends, async backend => {
    await submit(backend);
    if (options.wait) await showProgress(backend, options, addedId);
    else printResult(options, { done: false }, 'accepted; GET /v1/cluster shows the progress');
  });
}

/** Prints pending membership changes until all complete. Throws if progress stalls, or if the
 * leader does not admit the server `addedId`. */
async function showProgress(
  backend: MemberBackend,
  options: ChangeOptions,
  addedId: string | undefined,
): Promise<void> {
  const { timeout: timeoutSeconds } = options;
  let lastStatus = '';
  let lastProgressAtMs = performance.now();
  for (;;) {
    const membership = await backend.pollMembership(1000 * timeoutSeconds);
    const { changes, members, leader, conditions = [] } = membership;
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

const printProgress = ({ json }: ClientOptions, line: string): void =>
  json === true ? printNotice(line) : print(line);
