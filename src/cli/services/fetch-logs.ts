import { routeRequest } from '../../api/calls/route-request.ts';
import { RequestProblem, unlessRejected } from '../../api/core/problem.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { type LogRequest, readLogs } from '../../orchestrator/proxy/log-client.ts';
import type { Api } from '../support/api.ts';
import { Gateway } from '../support/gateway.ts';
import type { Logs } from './service-types.ts';

/** Reads the logs of a deployment from a gateway, or from the agents. */
export async function fetchLogs({ target }: Api, request: LogRequest): Promise<Logs> {
  if (target instanceof Gateway) return await readGatewayLogs(target, request);
  const { text, count, failures } = await readLogs(target.client, request);
  return { text, unreachable: failures.join(', '), isFound: count > 0 };
}

async function readGatewayLogs(gateway: Gateway, request: LogRequest): Promise<Logs> {
  const { deployment, service, instance, timestamps, follows: follow } = request;
  const [since, until] = [request.sinceMs, request.untilMs].map(ms =>
    ms === undefined ? undefined : new Date(ms).toISOString(),
  );
  const open = (tail: number) =>
    gateway.openStream(
      routeRequest('GET /v1/deployments/{name}/logs', {
        params: { name: deployment },
        query: { service, instance, tail, follow, timestamps, since, until },
      }),
      'text/plain',
    );
  let unreachable = '';
  let response = await open(request.tail).catch((error: unknown): undefined => {
    if (!(error instanceof RequestProblem && error.code === 'deploymentNotFound')) throw error;
    unreachable = error.reason ?? '';
  });
  unreachable ||= decodeURIComponent(String(response?.headers['x-raft-missing-reason'] ?? ''));
  const isFound = response !== undefined;
  async function* readConnection(): AsyncGenerator<string | Uint8Array> {
    const { body } = response ?? (await unlessRejected('deploymentNotFound', open(0))) ?? {};
    response = undefined;
    // After a restart, the gateway may reach the agents only later.
    if (body === undefined) throw new ClusterError('serverUnreachable', 'no agent has the logs');
    // Tells the session that it is connected, because a service may log nothing for hours.
    yield '';
    yield* body;
  }
  return { text: follow ? gateway.follow(readConnection) : readConnection(), unreachable, isFound };
}
