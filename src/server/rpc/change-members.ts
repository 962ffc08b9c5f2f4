import { parseAddress } from '../../common/addresses.ts';
import { findCaseConflict } from '../../common/server-name.ts';
import { type MemberChange, membersMax, type NodeId } from '../../common/types.ts';
import type { View } from '../../consensus/index.ts';
import { findMember } from '../../consensus/state/quorum.ts';
import { proposeTick } from '../../host/core/propose-tick.ts';
import { isServed } from '../../host/core/upgrading.ts';
import { getAuthState } from '../../machines/auth/state.ts';
import type { CredentialStore } from '../../security/credential-store.ts';
import { isSharedIdentity } from '../../security/identity.ts';
import { findListenError } from '../../security/listen-check.ts';
import type { ChangeMembersReply } from '../../transport/generated/gossipraft/ChangeMembersReply.ts';
import type { ChangeMembersRequest__Output as ChangeMembersRequest } from '../../transport/generated/gossipraft/ChangeMembersRequest.ts';
import type { Refused } from '../../transport/generated/gossipraft/Refused.ts';
import { checkPort } from '../../transport/grpc/check-port.ts';
import { explainListenError } from '../../transport/grpc/listen-retry.ts';
import { readMemberChange } from '../../transport/wire/members.ts';
import { getMalformedReason } from '../../transport/wire/validate.ts';
import type { ServerContext } from '../core/server-context.ts';
import { planRemovalRecords } from '../security/removed-servers.ts';
import { MemberDrainer } from '../services/drain.ts';
import { RequestAuditor } from './audit.ts';
import type { UnaryHandler } from './handlers.ts';
import { coreRejectionToRefusal, createRefusal, notLeaderRefusal } from './rejections.ts';

/** Enough to add a whole cluster of non-voters, each with a `put` and a `setVoter` change. */
const changesPerRequestMax = 2 * membersMax;

/** Handles ChangeMembers: validates a membership change and proposes it on the leader. */
export function changeMembers(
  context: ServerContext,
): UnaryHandler<ChangeMembersRequest, ChangeMembersReply> {
  const { requests, host } = context;
  const drainer = new MemberDrainer(context);
  const auditor = new RequestAuditor(context);
  return async (request, reply, _remainingMs, caller) => {
    const changes = readChanges(request);
    if (typeof changes === 'string')
      return reply({ refused: createRefusal('REFUSAL_INVALID', changes) });
    const idsWithType = (type: MemberChange['type']) =>
      changes.filter(change => change.type === type).map(({ id }) => id);
    const error =
      context.findMemberConflict?.(changes) ??
      checkNewNames(host.view(), idsWithType('put')) ??
      (await checkExposure(context.credentials, changes)) ??
      (await checkLeaderMove(host.view(), changes));
    if (error !== undefined) {
      reply({ refused: createRefusal('REFUSAL_UNSAFE', error) });
      return;
    }
    const action = `MEMBERS ${changes.map(formatChange).join(', ')}`;
    const refusal =
      (await guardJournal(context, changes)) ??
      (await new Promise<Refused | undefined>(done => auditor.record(caller, action, done))) ??
      (await endAccess(context, idsWithType('remove')));
    if (refusal !== undefined) return reply({ refused: refusal });
    const isLeader = host.view().role === 'leader';
    const problem = isLeader ? drainer.drain(idsWithType('remove')) : undefined;
    if (problem !== undefined) {
      reply({ refused: createRefusal('REFUSAL_EMPTYING', problem) });
      return;
    }
    if (isLeader) drainer.undrain(idsWithType('put'));
    requests.changeMembers(changes, result => {
      if (result.type === 'membersAccepted') reply({ isAccepted: true });
      else reply({ refused: coreRejectionToRefusal(result) });
    });
  };
}

/** Returns the reason if the request is invalid. */
function readChanges({ changes }: ChangeMembersRequest): MemberChange[] | string {
  if (changes.length > changesPerRequestMax)
    return `expected at most ${changesPerRequestMax} membership changes, got ${changes.length}`;
  try {
    return changes.map(readMemberChange);
  } catch (error) {
    return getMalformedReason(error);
  }
}

async function guardJournal(
  { host, removalGuard }: ServerContext,
  changes: readonly MemberChange[],
): Promise<Refused | undefined> {
  const { role, leader } = host.view();
  if (role !== 'leader') return notLeaderRefusal(leader);
  const objection = await removalGuard.check(changes);
  const reason = objection?.isPending ? 'REFUSAL_VERIFYING' : 'REFUSAL_UNSAFE';
  return objection && createRefusal(reason, objection.problem);
}

/** Ends the invitations and certificates with which a removed machine could return. */
async function endAccess(
  context: ServerContext,
  names: readonly NodeId[],
): Promise<Refused | undefined> {
  const { state } = context.applyLoop;
  const { invitations } = getAuthState(state.states);
  const cancellations = names
    .filter(name => invitations.has(name))
    .map(name => ({ op: 'auth.removeInvitation', name }) as const);
  // A removal cannot end a shared certificate, and an upgrade can need one before the log is served.
  const isShared = isSharedIdentity(context.credentials.current.tls?.own?.identity);
  const canRecord = context.access.isEnabled && !isShared && isServed(state);
  // In one entry, a full table of certificates would abort the cancellations too.
  for (const operations of [cancellations, canRecord ? planRemovalRecords(context, names) : []]) {
    if (operations.length > 0 && !(await proposeTick(context, operations)))
      return notLeaderRefusal(context.host.view().leader);
  }
  return undefined;
}

function formatChange(change: MemberChange): string {
  if (change.type === 'put')
    return `put ${change.id}=${change.address}${change.isForced === true ? ' forced' : ''}`;
  if (change.type === 'setVoter') return `${change.isVoter ? 'promote' : 'demote'} ${change.id}`;
  return `${change.type} ${change.id}${change.type === 'remove' && change.isForced ? ' forced' : ''}`;
}

/** Checks only the names that are not members yet, because earlier releases allowed any. */
function checkNewNames({ newestConfig }: View, names: readonly string[]): string | undefined {
  const members: readonly string[] = newestConfig?.members.map(({ id }) => id) ?? [];
  return names
    .filter(name => !members.includes(name))
    .map(name => findCaseConflict(name, [...members, ...names]))
    .find(conflict => conflict !== undefined);
}

/** Refuses a member whose server would fail the check of its listener. */
async function checkExposure(
  credentials: CredentialStore,
  changes: readonly MemberChange[],
): Promise<string | undefined> {
  // One edit of the file can add both a member and the `security` section.
  if (credentials.source.security === undefined) credentials.reload();
  for (const change of changes) {
    if (change.type !== 'put') continue;
    const { host } = parseAddress(change.address);
    const error = await findListenError(credentials.source, `the server ${change.id}`, host);
    if (error !== undefined) return error;
  }
  return undefined;
}

/**
 * Checks that the leader can listen on its own new address. After a typo it would keep leading over
 * its outgoing connections, while no client could reach it to write or to correct the address.
 */
async function checkLeaderMove(
  { role, newestConfig, identity }: View,
  changes: readonly MemberChange[],
): Promise<string | undefined> {
  const ownChange = changes.find(({ type, id }) => type === 'put' && id === identity.id);
  const oldAddress = findMember(newestConfig, identity.id)?.address;
  if (role !== 'leader' || ownChange?.type !== 'put' || ownChange.address === oldAddress)
    return undefined;
  const endpoint = parseAddress(ownChange.address);
  const problem = await checkPort(endpoint);
  // If only the host name changes, the port is in use by this server itself.
  const isSamePort = oldAddress !== undefined && parseAddress(oldAddress).port === endpoint.port;
  if (problem === undefined || (problem.code === 'EADDRINUSE' && isSamePort)) return undefined;
  return (
    `the leader ${identity.id} cannot listen on ${ownChange.address}: ${explainListenError(problem, endpoint)}. If ` +
    'the address is correct, transfer the leadership first'
  );
}
