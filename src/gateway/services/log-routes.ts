import { RequestProblem } from '../../api/core/problem.ts';
import { servicesGroup } from '../../api/routes/services.ts';
import { getDefaultTail } from '../../api/services/log-period.ts';
import { readLogs } from '../../orchestrator/proxy/log-client.ts';
import { acceptsEvents } from '../http/event-source.ts';
import { gatewayRoute, type Route } from '../http/route.ts';
import { streamHeaders } from '../http/sse.ts';
import { pingIntervalMs } from '../http/stream-keep-alive.ts';
import { toLogEvents } from './log-events.ts';

/** The route that reads service logs from all nodes. */
export const serviceLogRoutes: readonly Route[] = [
  gatewayRoute(
    servicesGroup,
    'GET /v1/deployments/{name}/logs',
    async (ctx, { client, streams }, { params: { name }, query }) => {
      const {
        follow,
        since: sinceMs,
        until: untilMs,
        tail = getDefaultTail(sinceMs),
        ...filter
      } = query;
      if (follow) {
        streams.admit(ctx);
        // A service may log nothing for hours. TCP keep-alive detects a dead client instead.
        ctx.req.socket.setTimeout(0).setKeepAlive(true, pingIntervalMs);
      }
      const request = { deployment: name, ...filter, tail, sinceMs, untilMs, follows: follow };
      const { text, count, silent, failures } = await readLogs(client, request);
      const unreachableNames = silent.join(', ');
      const reason = failures.join(', ');
      if (count === 0) {
        text.destroy();
        const suffix = unreachableNames === '' ? '' : ` (could not reach ${unreachableNames})`;
        throw new RequestProblem(
          'deploymentNotFound',
          `no logs found for deployment ${JSON.stringify(name)}${suffix}`,
          'GET /v1/deployments/{name} shows its services and instances.',
          reason === '' ? {} : { reason },
        );
      }
      if (unreachableNames !== '') {
        ctx.set('X-Raft-Missing', unreachableNames);
        ctx.set('X-Raft-Missing-Reason', encodeURIComponent(reason));
      }
      const wantsEvents = acceptsEvents(ctx.req);
      ctx.type = wantsEvents ? 'text/event-stream' : 'text/plain; charset=utf-8';
      ctx.set(streamHeaders);
      ctx.body = wantsEvents ? toLogEvents(text) : text;
      // Flush so that a client following the log gets a response even if the service is silent.
      ctx.flushHeaders();
    },
  ),
];
