import pLimit from 'p-limit';
import { clusterGroup } from '../../api/routes/cluster.ts';
import { takeSnapshots } from '../../client/cluster/take-snapshots.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { type Route, route } from '../http/route.ts';

/** Each request connects to all servers and makes them write their whole state. */
const inTurn = pLimit(1);

/** The route that takes a snapshot on every server. It may outlast the request deadline. */
export const snapshotRoutes: readonly Route[] = [
  route(clusterGroup, 'POST /v1/snapshots', async (ctx, { client }, { body }) => {
    await inTurn(async () => {
      if (ctx.res.closed) throw new ClusterError('overloaded', 'the client has disconnected');
      ctx.body = await takeSnapshots(client, body.erase === true);
    });
  }),
];
