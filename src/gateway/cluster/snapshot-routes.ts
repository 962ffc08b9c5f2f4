import pLimit from 'p-limit';
import { z } from 'zod';
import { takeSnapshots } from '../../client/cluster/take-snapshots.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { optionalJsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';

const snapshotSchema = z.strictObject({ erase: z.boolean().optional() });

/** Each request connects to all servers and makes them write their whole state. */
const inTurn = pLimit(1);

/** The route that takes a snapshot on every server. It may outlast the request deadline. */
export const snapshotRoutes: readonly Route[] = [
  route({
    method: 'post',
    path: '/v1/snapshots',
    permission: 'cluster:admin',
    body: optionalJsonBody(snapshotSchema, '{"erase":true}'),
    retryHint: 'The request is safe to repeat.',
    async handle(ctx, { client }, { body }) {
      await inTurn(async () => {
        if (ctx.res.closed) throw new ClusterError('overloaded', 'the client has disconnected');
        ctx.body = await takeSnapshots(client, body.erase === true);
      });
    },
  }),
];
