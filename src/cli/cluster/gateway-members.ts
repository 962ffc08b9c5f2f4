import { RequestProblem } from '../../api/core/problem.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { GatewayRequest } from '../../sdk/session/gateway-pool.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import { fetchConfiguration } from '../support/discover-cluster.ts';
import type { Gateway } from '../support/gateway.ts';
import { urlPath } from '../support/url-path.ts';
import {
  alreadyMemberError,
  type MemberBackend,
  type Membership,
  stillRunningError,
} from './member-backend.ts';

/** The membership, reached through the HTTP API. */
export function createGatewayMembers(gateway: Gateway): MemberBackend {
  const fetchMembership = (timeoutMs: number): Promise<Membership> =>
    gateway.read('/v1/cluster', 'members', { timeoutMs: Math.max(timeoutMs, commandTimeoutMs) });
  const submit = async (method: GatewayRequest['method'], path: string, body?: object) => {
    const bodyField = body && { body: JSON.stringify(body) };
    await gateway.write(
      { method, path, ...bodyField, expects: 'accepted' },
      { isRepeatable: true },
    );
  };
  const replace = (name: string, body: object): Promise<void> =>
    submit('POST', `${memberPath(name)}/replace`, body).catch((error: unknown) => {
      if (!(error instanceof RequestProblem)) throw error;
      if (error.code === 'alreadyMember') throw alreadyMemberError(name, error.message);
      throw error.code === 'stillThere' ? stillRunningError(name) : error;
    });
  return {
    getConfiguration: () => fetchConfiguration(gateway),
    async getMembership() {
      const membership = await fetchMembership(commandTimeoutMs);
      if (membership.members.some(({ reachable }) => reachable)) return membership;
      throw new ClusterError('noLeader', 'no cluster member is reachable');
    },
    pollMembership: timeoutMs =>
      fetchMembership(timeoutMs).catch((cause: Error) => {
        const advice = 'check it with "gossip-raft member list" through another gateway';
        throw new StartupError(`the change was accepted, but ${cause.message}; ${advice}`, {
          cause,
        });
      }),
    add: ({ id, address, isForced: force }, voter) =>
      submit('PUT', memberPath(id), { address, voter, force }),
    setVoter: (name, voter) => submit('PUT', memberPath(name), { voter }),
    remove: name => submit('DELETE', memberPath(name)),
    replace: (name, { id, address, isForced: force }) =>
      replace(name, { with: id, address, force }),
    resetDirectory: (name, force) => replace(name, { force }),
    async transferLeadership(to) {
      const body = JSON.stringify({ to });
      const { leader } = await gateway.write<{ readonly leader: string }>(
        { method: 'POST', path: '/v1/leader/transfer', body, expects: 'took_ms' },
        // Without a target, a second transfer would move the leadership on.
        { isRepeatable: to !== undefined },
      );
      return leader;
    },
  };
}

const memberPath = (name: string): string => urlPath`/v1/members/${name}`;
