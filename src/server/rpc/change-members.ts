import { parseAddress } from '../../common/addresses.ts';
import type { MemberChange } from '../../common/types.ts';
import type { View } from '../../consensus/index.ts';
import { memberOf } from '../../consensus/state/quorum.ts';
import type { ChangeMembersReply } from '../../transport/generated/gossipraft/ChangeMembersReply.ts';
import type { ChangeMembersRequest__Output as ChangeMembersRequest } from '../../transport/generated/gossipraft/ChangeMembersRequest.ts';
import { listenProblem } from '../../transport/grpc/check-port.ts';
import { portReason } from '../../transport/grpc/listen-retry.ts';
import { readMemberChange } from '../../transport/wire/members.ts';
import { reasonOf } from '../../transport/wire/validate.ts';
import type { ServerContext } from '../core/server-context.ts';
import { Emptying } from '../services/drain.ts';
import type { Unary } from './handlers.ts';
import { refused, refusedByCore } from './rejections.ts';

const changesMax = 64;

/** Handles ChangeMembers: validates a membership change and proposes it on the leader. */
export function changeMembers(
  context: ServerContext,
): Unary<ChangeMembersRequest, ChangeMembersReply> {
  const { requests, host } = context;
  const emptying = new Emptying(context);
  return async (request, reply) => {
    let changes: MemberChange[];
    try {
      changes = request.changes.map(readMemberChange);
    } catch (error) {
      reply({ refused: refused('REFUSAL_INVALID', reasonOf(error)) });
      return;
    }
    if (changes.length > changesMax) {
      reply({ refused: refused('REFUSAL_INVALID', `expected at most ${changesMax} changes`) });
      return;
    }
    const idsOf = (type: MemberChange['type']) =>
      changes.filter(change => change.type === type).map(({ id }) => id);
    const move = await moveProblem(host.view(), changes);
    if (move !== undefined) {
      reply({ refused: refused('REFUSAL_UNSAFE', move) });
      return;
    }
    const isLeader = host.view().role === 'leader';
    const problem = isLeader ? emptying.problem(idsOf('remove')) : undefined;
    if (problem !== undefined) {
      reply({ refused: refused('REFUSAL_EMPTYING', problem) });
      return;
    }
    if (isLeader) emptying.welcome(idsOf('put'));
    requests.changeMembers(changes, answer => {
      if (answer.type === 'membersAccepted') reply({ isAccepted: true });
      else reply({ refused: refusedByCore(answer) });
    });
  };
}

/**
 * Checks that the leader can listen on its own new address. After a typo it would keep leading over
 * its outgoing connections, while no client could reach it to write or to correct the address.
 */
async function moveProblem(
  { role, newestConfig, identity }: View,
  changes: readonly MemberChange[],
): Promise<string | undefined> {
  const own = changes.find(({ type, id }) => type === 'put' && id === identity.id);
  const before = memberOf(newestConfig, identity.id)?.address;
  if (role !== 'leader' || own?.type !== 'put' || own.address === before) return undefined;
  const place = parseAddress(own.address);
  const problem = await listenProblem(place);
  // If only the host name changes, the port is in use by this server itself.
  const isAtHome = before !== undefined && parseAddress(before).port === place.port;
  if (problem === undefined || (problem.code === 'EADDRINUSE' && isAtHome)) return undefined;
  return (
    `the leader ${identity.id} cannot listen on ${own.address}: ${portReason(problem)}. If ` +
    'the address is correct, transfer the leadership first'
  );
}
