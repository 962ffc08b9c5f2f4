import { IncomingMessage, ServerResponse } from 'node:http';
import { Socket } from 'node:net';
import { z } from 'zod';
import {
  formatParameters,
  type QueryParameters,
  type RouteRequest,
} from '../api/calls/route-request.ts';
import { type ValidationErrorFormat, validateInput } from '../api/core/validate.ts';
import type { ClusterClient } from '../client/cluster-client.ts';
import { JobClaims } from '../client/jobs/claims.ts';
import { CompletionWaiters } from '../client/jobs/completion-waiters.ts';
import { ConditionMonitor } from '../common/conditions/monitor.ts';
import { system } from '../common/platform/system.ts';
import { runToEnd } from '../common/steps.ts';
import type { LoadedConfiguration } from '../config/load-configuration.ts';
import type { RouteContext } from './http/context.ts';
import { FastExchange } from './http/fast-exchange.ts';
import type { Route } from './http/route.ts';

/* Runs route handlers without a gateway, on the caller's own cluster client. */

const queryFormat: ValidationErrorFormat = {
  code: 'badParameter',
  describePath: name => `the parameter "${name}"`,
  noun: 'parameter',
  hint: 'Correct or omit the parameter.',
};

export const createLocalContext = (
  client: ClusterClient,
  configuration: LoadedConfiguration,
): RouteContext => ({
  client,
  ownToken: client.options.security?.token,
  gatewayClient: client,
  // The servers authorize each request, and this process has no data of its own to protect.
  securityMode: undefined,
  conditions: new ConditionMonitor(undefined),
  claims: new JobClaims(client),
  jobWaiters: new CompletionWaiters(client),
  clusterName: configuration.clusterName,
  electionTimeoutMs: configuration.timing.electionMs,
  workloads: configuration.workloads,
  nodes: configuration.nodes,
  ownServer: undefined,
  isLeader: () => false,
});

/** Returns the body of the response as text. Throws the handler's error. */
export async function runLocally(
  routes: readonly Route[],
  context: RouteContext,
  request: RouteRequest,
  deadlineMs: number,
): Promise<string> {
  const route = routes.find(({ key }) => key === request.key);
  if (route?.handle === undefined) throw new Error(`${request.key} has no local handler`);
  const message = Object.assign(new IncomingMessage(new Socket()), {
    method: request.method,
    url: request.path,
  });
  const ctx = new FastExchange(message, new ServerResponse(message), []);
  ctx.state.endsAtMs = system.now() + deadlineMs;
  const sent = Buffer.from(request.body ?? '');
  const parsing = route.body?.parse?.(sent, 'application/json');
  const { value: body, bytes } = parsing ? runToEnd(parsing) : { value: sent, bytes: sent };
  const params = parsePathFields(route.params, request.params);
  const query = validateInput(route.query, formatParameters(request.query), queryFormat);
  const inputs = { params, query, headers: {}, body, bytes };
  await route.handle(ctx, context, { ...inputs, deadlineMs, idempotency: undefined });
  const isSerialized = typeof ctx.body === 'string' || Buffer.isBuffer(ctx.body);
  return isSerialized ? String(ctx.body) : JSON.stringify(ctx.body);
}

/** A name that a path cannot carry, such as `..`, may still exist. The servers judge such values. */
function parsePathFields({ shape }: z.ZodObject, values: QueryParameters): object {
  const texts = formatParameters(values);
  return Object.fromEntries(
    Object.entries(shape).map(([name, schema]) => [
      name,
      z.safeParse(schema, texts[name]).data ?? values[name],
    ]),
  );
}
