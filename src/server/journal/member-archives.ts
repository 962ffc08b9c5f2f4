import type { PeerAddress } from '../../common/addresses.ts';
import { counterMax, type NodeId } from '../../common/types.ts';
import type { ClusterReference } from '../../consensus/state/cluster-identity.ts';
import type { JournalInventory } from '../../host/journal/journal-inventory.ts';
import type { MemberArchives } from '../../host/journal/last-copies.ts';
import type { CheckArchiveReply__Output as Reply } from '../../transport/generated/gossipraft/CheckArchiveReply.ts';
import type { PeerSecurity } from '../../transport/peer/peer-identity.ts';
import { callMember } from '../security/call-member.ts';
import type { ArchiveChecker } from './archive-checker.ts';

const answerTimeoutMs = 3000;
/** Like the daily check of all files, a verification must end within a day. */
const verificationTimeoutMs = 24 * 60 * 60 * 1000;

type Options = {
  readonly nodeId: NodeId;
  readonly checker: ArchiveChecker;
  readonly security: PeerSecurity;
  readonly cluster: () => ClusterReference;
  readonly listPeers: () => readonly PeerAddress[];
  readonly isReachable: (id: NodeId) => boolean;
  /** Cancels the calls when the server stops. */
  readonly signal: AbortSignal;
};

/** Returns the leader's means of asking each member, itself included, for its journal entries. */
export const createMemberArchives = (options: Options): MemberArchives => ({
  isReachable: options.isReachable,
  ask: (id, verifies) => ask(options, id, verifies).catch(() => undefined),
});

async function ask(
  { nodeId, checker, security, cluster, listPeers, signal }: Options,
  id: NodeId,
  verifies: boolean,
): Promise<JournalInventory | undefined> {
  const verified = verifies ? [{ firstSeq: 1, lastSeq: counterMax }] : [];
  if (id === nodeId) return await checker.check(verified, () => signal.aborted);
  const peer = listPeers().find(address => address.id === id);
  if (peer === undefined) return undefined;
  const { clusterId = '', clusterName } = cluster();
  const request = { clusterId, clusterName, verified: verified[0] ?? null };
  const deadline = Date.now() + (verifies ? verificationTimeoutMs : answerTimeoutMs);
  let cancel = (): void => undefined;
  const onAbort = (): void => cancel();
  signal.addEventListener('abort', onAbort);
  return await callMember<Reply>(peer, security, (client, done) => {
    const call = client.CheckArchive(request, { deadline }, done);
    cancel = () => call.cancel();
  }).finally(() => signal.removeEventListener('abort', onAbort));
}
