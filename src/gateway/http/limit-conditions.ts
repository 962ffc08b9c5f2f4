import { getBufferBudget } from '../../common/memory/process-budget.ts';
import { getDescriptorBudget } from '../../common/platform/descriptors.ts';
import { reportDescriptors, reportUsage, type Usage } from '../../common/resource-usage.ts';
import type { GatewayContext } from './context.ts';

/** Reports the gateway's own limits: connections, streams, file descriptors, buffers and overload. */
export function reportGatewayLimits(
  { conditions, streams, limiter, ownServer }: GatewayContext,
  getConnections: () => Usage,
): void {
  const owner = ownServer === undefined ? 'the gateway' : `the gateway on ${ownServer}`;
  conditions.addSource(() => [
    ...reportUsage('connections', getConnections(), {
      owner,
      items: 'HTTP connections',
      remedy: 'Close unused connections, add gateways, or raise limits.httpConnectionsMax.',
    }),
    ...reportUsage('connections', streams, {
      owner,
      items: 'open streams',
      remedy: 'Close watches, add gateways, or raise limits.httpStreamsMax.',
    }),
    // A server reports the descriptors and buffers of the process that it shares with its gateway.
    ...(ownServer === undefined ? reportDescriptors(owner, getDescriptorBudget()) : []),
    ...(ownServer === undefined ? getBufferBudget().listConditions(owner) : []),
    ...limiter.overload.report(owner),
  ]);
}
