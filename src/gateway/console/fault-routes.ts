import { z } from 'zod';
import type { FaultsBody } from '../../api/cluster/faults-body.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import { type Route, route } from '../http/route.ts';
import { type FaultInjector, type Link, processActions } from './fault-injector.ts';

const faultsPath = '/v1/dev/faults';

/** Creates the routes that inject faults. Each responds with the resulting state. */
export function createFaultRoutes(injector: FaultInjector): Route[] {
  const describe = (): FaultsBody => ({
    servers: injector.listProcesses(),
    cuts: injector.listCuts(),
  });
  const stateRoute = route({
    method: 'get',
    path: faultsPath,
    permission: 'cluster:monitor',
    handle(ctx) {
      ctx.body = describe();
    },
  });
  const processRoutes = processActions.map(action =>
    route({
      method: 'post',
      path: `${faultsPath}/servers/:server/${action}`,
      permission: 'cluster:admin',
      params: z.strictObject({ server: z.string() }),
      handle(ctx, _, { params: { server } }) {
        requireServer(injector, server);
        if (action === 'kill' || action === 'pause') requireAnotherRunning(injector, server);
        injector.control(server, action);
        ctx.body = describe();
      },
    }),
  );
  const linkRoutes = (['put', 'delete'] as const).map(method =>
    route({
      method,
      path: `${faultsPath}/cuts/:from/:to`,
      permission: 'cluster:admin',
      params: z.strictObject({ from: z.string(), to: z.string() }),
      handle(ctx, _, { params: { from, to } }) {
        requireLink(injector, [from, to]);
        injector.setCut([from, to], method === 'put');
        ctx.body = describe();
      },
    }),
  );
  return [stateRoute, ...processRoutes, ...linkRoutes];
}

function requireServer(injector: FaultInjector, server: string): void {
  const ids = injector.listProcesses().map(({ id }) => id);
  if (ids.includes(server)) return;
  const detail = `there is no local server ${JSON.stringify(server)}`;
  throw new RequestProblem('nodeNotFound', detail, `Use one of ${ids.join(', ')}.`);
}

function requireLink(injector: FaultInjector, [from, to]: Link): void {
  requireServer(injector, from);
  requireServer(injector, to);
  if (from !== to) return;
  throw new RequestProblem('badParameter', `${from} has no link to itself`, 'Name two servers.');
}

/** Without a running server, nothing could check the token of the request that undoes the fault. */
function requireAnotherRunning(injector: FaultInjector, server: string): void {
  if (injector.listProcesses().some(({ id, state }) => id !== server && state === 'running'))
    return;
  const detail = `no server other than ${server} is running`;
  throw new RequestProblem('lastServer', detail, 'Start or resume another server first.');
}
