import { z } from 'zod';
import { takeSnapshots } from '../../client/cluster/take-snapshots.ts';
import { optionalJsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';

const snapshotSchema = z.strictObject({ erase: z.boolean().optional() });

/** The route that takes a snapshot on every server. It may outlast the request deadline. */
export const snapshotRoutes: readonly Route[] = [
  route({
    method: 'post',
    path: '/v1/snapshots',
    permission: 'cluster:admin',
    body: optionalJsonBody(snapshotSchema, '{"erase":true}'),
    retryHint: 'The request is safe to repeat.',
    async handle(ctx, { client }, { body }) {
      ctx.body = await takeSnapshots(client, body.erase === true);
    },
  }),
];
