import { z } from 'zod';
import { flag, wholeNumber } from '../../api/core/fields.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import { readLogs } from '../../orchestrator/proxy/log-client.ts';
import { type Route, route } from '../http/route.ts';
import { pingMs, streamHeaders } from '../http/sse.ts';
import { deploymentName, instanceName, serviceName } from './deployment-fields.ts';
import { toLogEvents } from './log-events.ts';

/** What services have written, wherever they run. */
export const serviceLogRoutes: readonly Route[] = [
  route({
    method: 'get',
    path: '/v1/deployments/:name/logs',
    params: z.strictObject({ name: deploymentName }),
    query: z.strictObject({
      service: serviceName.optional(),
      instance: instanceName.optional(),
      tail: wholeNumber({ min: 0, max: 10_000 }).default(100),
      follow: flag().default(false),
    }),
    async answer(ctx, { client, streams }, { params: { name }, query }) {
      const { follow, ...choice } = query;
      if (follow) {
        streams.admit(ctx);
        // A service may log nothing for hours. TCP keep-alive detects a dead client instead.
        ctx.req.socket.setTimeout(0).setKeepAlive(true, pingMs);
      }
      const wanted = { deployment: name, ...choice, follows: follow };
      const { text, count, silent } = await readLogs(client, wanted);
      const missing = silent.join(', ');
      if (count === 0) {
        text.destroy();
        const why = missing === '' ? '' : `, but ${missing} cannot be asked`;
        throw new RequestProblem(
          'deploymentNotFound',
          `nothing is known that ${JSON.stringify(name)} has written${why}`,
          'GET /v1/deployments/{name} shows its services and instances.',
        );
      }
      if (missing !== '') ctx.set('X-Raft-Missing', missing);
      const wantsEvents = ctx.get('Accept').includes('text/event-stream');
      ctx.type = wantsEvents ? 'text/event-stream' : 'text/plain; charset=utf-8';
      ctx.set(streamHeaders);
      ctx.body = wantsEvents ? toLogEvents(text) : text;
      // Whoever follows sees at once that it works, also while nothing is written.
      ctx.flushHeaders();
    },
  }),
];
