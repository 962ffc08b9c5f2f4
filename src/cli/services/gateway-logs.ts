import { RequestProblem } from '../../api/core/problem.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { LogRequest } from '../../orchestrator/proxy/log-client.ts';
import { type Gateway, unlessRejected } from '../support/gateway.ts';
import { urlPath, withQuery } from '../support/url-path.ts';
import type { Logs } from './service-backend.ts';

/** Reads the logs of a deployment through the HTTP API. */
export async function readGatewayLogs(gateway: Gateway, request: LogRequest): Promise<Logs> {
  const { deployment, service, instance, timestamps, follows: follow } = request;
  const [since, until] = [request.sinceMs, request.untilMs].map(ms =>
    ms === undefined ? undefined : new Date(ms).toISOString(),
  );
  const path = urlPath`/v1/deployments/${deployment}/logs`;
  const open = (tail: number) =>
    gateway.openText(
      withQuery(path, { service, instance, tail, follow, timestamps, since, until }),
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
