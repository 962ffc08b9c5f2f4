import { toStatusBody } from '../../api/cluster/status-body.ts';
import { fetchClusterView } from '../../client/cluster/cluster-view.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { planAddition, planReplacement, planVoting } from '../../client/write/change-members.ts';
import type { MemberChange } from '../../common/types.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import { commandTimeoutMs as timeoutMs } from '../support/command-timeout.ts';
import { alreadyMemberError, type MemberBackend, stillRunningError } from './member-backend.ts';

/** The membership, reached through the servers' gRPC ports. */
export function createGrpcMembers(
  client: ClusterClient,
  configuration: LoadedConfiguration,
): MemberBackend {
  const fetchConfig = () => client.currentConfig(timeoutMs);
  const fetchStatus = async () => toStatusBody(await fetchClusterView(client), configuration);
  const findMember = (name: string) => client.member(name, timeoutMs);
  const submit = (changes: readonly MemberChange[]) => client.changeMembers(changes, timeoutMs);
  return {
    getConfiguration: async () => configuration,
    getMembership: () => fetchConfig().then(fetchStatus),
    // Uses the last known membership if no server responds.
    pollMembership: () => fetchConfig().then(fetchStatus, fetchStatus),
    add: async (put, isVoter) =>
      submit(await planAddition(put, isVoter, configuration.nodes[put.id], fetchConfig)),
    setVoter: async (name, isVoter) => submit(planVoting((await findMember(name)).id, isVoter)),
    remove: async name => submit([{ type: 'remove', id: (await findMember(name)).id }]),
    async replace(name, replacement) {
      const member = await findMember(name);
      const plan = planReplacement(await fetchConfig(), member, replacement);
      if (typeof plan === 'string') throw alreadyMemberError(name, plan);
      await submit(plan);
    },
    async resetDirectory(name, force) {
      const member = await findMember(name);
      if (!force && (await client.hasDataDirectory(member))) throw stillRunningError(name);
      const { id, directoryId } = member;
      await submit(directoryId === undefined ? [] : [{ type: 'replace', id, directoryId }]);
    },
    transferLeadership: to => client.transferLeadership(to, timeoutMs),
  };
}
