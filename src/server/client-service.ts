import type { ClientToServerHandlers } from '../transport/generated/gossipraft/ClientToServer.ts';
import type { GrpcService } from '../transport/grpc-server.ts';
import { ClientToServer } from '../transport/proto-definitions.ts';
import { createLegacyRejecter, isLegacyRequest, removedRpcService } from './legacy-clients.ts';
import { wrongCluster } from './refusals.ts';
import { ackEntries } from './rpc/ack-entries.ts';
import { backup } from './rpc/backup.ts';
import { changeMembers } from './rpc/change-members.ts';
import { describeServer } from './rpc/describe-server.ts';
import { conversing, type Guard, streaming, unary } from './rpc/handlers.ts';
import { openSession } from './rpc/open-session.ts';
import { putEntries } from './rpc/put-entries.ts';
import { queries } from './rpc/queries.ts';
import { query } from './rpc/query.ts';
import { transferLeadership } from './rpc/transfer-leadership.ts';
import { watch } from './rpc/watch.ts';
import { work } from './rpc/work.ts';
import type { ServerContext } from './server-context.ts';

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
 * What client servers ask of a server: the only way in for data. Each request has a file of its
 * own; that it is meant for this cluster is checked here, once for all.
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
    PutEntries: conversing(guard, putEntries(context)),
    AckEntries: streaming(guard, ackEntries(context), ended => ({ ended })),
    Query: unary(guard, query(context)),
    Queries: conversing(guard, queries(context)),
    Watch: streaming(guard, watch(context), ended => ({ ended })),
    Work: conversing(guard, work(context)),
    TransferLeadership: unary(guard, transferLeadership(context)),
    ChangeMembers: unary(guard, changeMembers(context)),
    Backup: streaming(guard, backup(context), refused => ({ refused })),
    DescribeServer: unary(guard, describeServer(context)),
  };
}
