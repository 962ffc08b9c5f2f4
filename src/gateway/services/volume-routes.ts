import { servicesGroup } from '../../api/routes/services.ts';
import { toCopyBody } from '../../api/services/copy-body.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';

/** Routes to list and delete volumes. */
export const volumeRoutes: readonly Route[] = [
  route(
    servicesGroup,
    'GET /v1/volumes',
    async (ctx, { client }, { query: { deployment, start, limit, ...options }, deadlineMs }) => {
      const args = { deployment, start, limit };
      const { answer, view } = await client.query(
        'services.volumeCopies',
        args,
        options,
        deadlineMs,
      );
      setReadHeaders(ctx, view);
      ctx.body = { volumes: answer.copies.map(toCopyBody), next: answer.next ?? null };
    },
  ),
  route(
    servicesGroup,
    'DELETE /v1/volumes/{name}',
    async (ctx, context, { params: { name }, query: { volume, by = ctx.ip }, ...options }) => {
      const operation = { op: 'services.removeVolumes', deployment: name, volume, by } as const;
      const { answer, leader } = await runOperation(ctx, context, operation, options);
      ctx.body = { removed: answer.removed.map(toCopyBody), leader };
    },
  ),
];
