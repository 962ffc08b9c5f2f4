import type { NodeId } from '../../consensus/state/types.ts';
import type { AuthorizeReply } from '../../transport/generated/gossipraft/AuthorizeReply.ts';
import type { AuthorizeRequest__Output as AuthorizeRequest } from '../../transport/generated/gossipraft/AuthorizeRequest.ts';
import type { ClientToServerHandlers } from '../../transport/generated/gossipraft/ClientToServer.ts';
import type { TransferLeadershipReply } from '../../transport/generated/gossipraft/TransferLeadershipReply.ts';
import type { TransferLeadershipRequest__Output as TransferRequest } from '../../transport/generated/gossipraft/TransferLeadershipRequest.ts';
import type { GrpcService } from '../../transport/grpc/grpc-server.ts';
import { ClientToServer } from '../../transport/grpc/proto-definitions.ts';
import type { ServerContext } from '../core/server-context.ts';
import { ackEntries } from './ack-entries.ts';
import { RequestAuditor } from './audit.ts';
import { backup } from './backup.ts';
import { changeMembers } from './change-members.ts';
import { describeServer } from './describe-server.ts';
import { bidiStreaming, type Guard, streaming, type Unary, unary } from './handlers.ts';
import { createLegacyRejecter, isLegacyRequest, removedRpcService } from './legacy-clients.ts';
import { openSession } from './open-session.ts';
import { namedRules } from './permissions.ts';
import { putEntries } from './put-entries.ts';
import { queries } from './queries.ts';
import { query } from './query.ts';
import { notLeader, refused, refusedByCore, wrongCluster } from './rejections.ts';
import { watch } from './watch.ts';
import { work } from './work.ts';

/**
 * Creates the gRPC services for clients: the current API, and stubs that reject clients of release
 * 0.1.
 */
export function createClientServices(
  context: ServerContext,
  warn: (message: string) => void,
): GrpcService[] {
  const reject = createLegacyRejecter(warn);
  const checkVersion: Guard['check'] = request =>
    isLegacyRequest(context.cluster(), request) ? reject() : undefined;
  const implementation = clientService(context, checkVersion);
  return [{ definition: ClientToServer.service, implementation }, removedRpcService(reject)];
}

/**
 * Creates the handlers of the ClientToServer gRPC service. A shared guard checks that each request
 * is addressed to this cluster.
 */
export function clientService(
  context: ServerContext,
  checkVersion?: Guard['check'],
): ClientToServerHandlers {
  const guard: Guard = {
    check: request => checkVersion?.(request) ?? wrongCluster(context.cluster(), request),
    onError: context.onRequestError,
  };
  return {
    OpenSession: unary(guard, openSession(context)),
    PutEntries: bidiStreaming(guard, putEntries(context)),
    AckEntries: streaming(guard, ackEntries(context), ended => ({ ended })),
    Query: unary(guard, query(context)),
    Queries: bidiStreaming(guard, queries(context)),
    Watch: streaming(guard, watch(context), ended => ({ ended })),
    Work: bidiStreaming(guard, work(context)),
    TransferLeadership: unary(guard, transferLeadership(context, new RequestAuditor(context))),
    ChangeMembers: unary(guard, changeMembers(context)),
    Backup: streaming(guard, backup(context), refused => ({ refused })),
    Authorize: unary(guard, confirmPermission),
    DescribeServer: unary(guard, describeServer(context)),
  };
}

/**
 * Handles Authorize. The access check in front of this handler has already verified the requested
 * permission, so only an unknown permission name is rejected here.
 */
const confirmPermission: Unary<AuthorizeRequest, AuthorizeReply> = ({ permission }, reply) => {
  const detail = `unknown permission; expected one of ${[...namedRules.keys()].join(', ')}`;
  reply(namedRules.has(permission) ? {} : { refused: refused('REFUSAL_INVALID', detail) });
};

/** Handles TransferLeadership. An empty `to` selects the best voter. */
const transferLeadership =
  (
    { requests, host }: ServerContext,
    auditor: RequestAuditor,
  ): Unary<TransferRequest, TransferLeadershipReply> =>
  ({ to }, reply, _remainingMs, caller) => {
    const { role, leader } = host.view();
    if (role !== 'leader') {
      reply({ refused: notLeader(leader) });
      return;
    }
    auditor.record(caller, `TRANSFER LEADERSHIP TO ${to || 'any voter'}`, refusal => {
      if (refusal !== undefined) return reply({ refused: refusal });
      requests.transferLeadership((to || undefined) as NodeId | undefined, answer => {
        if (answer.type === 'transferred') reply({ isDone: true });
        else reply({ refused: refusedByCore(answer) });
      });
    });
  };
