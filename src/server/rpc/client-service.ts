import type { NodeId } from '../../consensus/state/types.ts';
import type { ClientToServerHandlers } from '../../transport/generated/gossipraft/ClientToServer.ts';
import type { TransferLeadershipReply } from '../../transport/generated/gossipraft/TransferLeadershipReply.ts';
import type { TransferLeadershipRequest__Output as TransferRequest } from '../../transport/generated/gossipraft/TransferLeadershipRequest.ts';
import type { GrpcService } from '../../transport/grpc/grpc-server.ts';
import { ClientToServer } from '../../transport/grpc/proto-definitions.ts';
import type { ServerContext } from '../core/server-context.ts';
import { ackEntries } from './ack-entries.ts';
import { backup } from './backup.ts';
import { changeMembers } from './change-members.ts';
import { describeServer } from './describe-server.ts';
import { bidiStreaming, type Guard, streaming, type Unary, unary } from './handlers.ts';
import { createLegacyRejecter, isLegacyRequest, removedRpcService } from './legacy-clients.ts';
import { openSession } from './open-session.ts';
import { putEntries } from './put-entries.ts';
import { queries } from './queries.ts';
import { query } from './query.ts';
import { notLeader, refused, refusedByCore, wrongCluster } from './rejections.ts';
import { watch } from './watch.ts';
import { work } from './work.ts';

/** The client API, together with the rejection of 0.1 clients. */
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
    TransferLeadership: unary(guard, transferLeadership(context)),
    ChangeMembers: unary(guard, changeMembers(context)),
    Backup: streaming(guard, backup(context), refused => ({ refused })),
    Authorize: unary(guard, (_, reply) =>
      reply({ refused: refused('REFUSAL_PERMISSION_DENIED', 'not authorized') }),
    ),
    DescribeServer: unary(guard, describeServer(context)),
  };
}

/** Handles TransferLeadership. An empty `to` selects the best voter. */
const transferLeadership =
  ({ requests, host }: ServerContext): Unary<TransferRequest, TransferLeadershipReply> =>
  ({ to }, reply) => {
    const { role, leader } = host.view();
    if (role !== 'leader') {
      reply({ refused: notLeader(leader) });
      return;
    }
    requests.transferLeadership((to || undefined) as NodeId | undefined, answer => {
      if (answer.type === 'transferred') reply({ isDone: true });
      else reply({ refused: refusedByCore(answer) });
    });
  };
