import { getBufferBudget } from '../../common/memory/process-budget.ts';
import { getDescriptorBudget } from '../../common/platform/descriptors.ts';
import { reportDescriptors, reportUsage } from '../../common/resource-usage.ts';
import { listTableConditions } from '../../host/core/table-conditions.ts';
import { listClaimConditions } from '../../host/jobs/claim-capacity.ts';
import { waitingClaimsMax } from '../../host/jobs/dispatcher.ts';
import { listKeptJobConditions } from '../../host/jobs/kept-jobs.ts';
import { listBackupConditions } from '../../host/time/backup-age.ts';
import type { GrpcServer } from '../../transport/grpc/grpc-server.ts';
import type { ServerContext } from '../core/server-context.ts';
import { createSlownessSource } from './slowness-conditions.ts';

/**
 * Reports the server's slowness, connections, file descriptors, client buffers and waiting claims, and the
 * cluster's tables and backup age.
 */
export function reportServerLimits(context: ServerContext, grpc: GrpcServer): void {
  const { conditions, nodeId: owner, dispatcher, applyLoop, host } = context;
  conditions.addSource(createSlownessSource(host.view()));
  conditions.addSource(() => [
    ...grpc.listConnections().flatMap(usage =>
      reportUsage('connections', usage, {
        owner,
        items: 'gRPC connections',
        remedy: 'Share one client per process, close unused clients, or use HTTP gateways.',
      }),
    ),
    ...reportUsage('connections', grpc.getStreamUsage(), {
      owner,
      items: 'streams on one gRPC connection',
      remedy: 'End unused streams, or spread them over more connections.',
    }),
    ...reportDescriptors(owner, getDescriptorBudget()),
    ...getBufferBudget().listConditions(owner),
    ...reportUsage(
      'connections',
      { count: dispatcher.waitingCount, max: waitingClaimsMax },
      {
        owner,
        items: 'waiting job claims',
        remedy: 'Run fewer workers with a higher concurrency.',
      },
    ),
    ...listTableConditions(applyLoop.state.states, host.wallNow()),
    ...listClaimConditions(applyLoop.state),
    ...listKeptJobConditions(applyLoop.state),
    ...listBackupConditions(context),
  ]);
}
