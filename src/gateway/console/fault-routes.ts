import { RequestProblem } from '../../api/core/problem.ts';
import { faultsGroup } from '../../api/routes/faults.ts';
import { type Route, route } from '../http/route.ts';
import { type FaultInjector, type Link, processActions } from './fault-injector.ts';

/** Creates the routes that inject faults. Each responds with the resulting state. */
export function createFaultRoutes(injector: FaultInjector): Route[] {
  const describe = () => ({
    servers: injector.listProcesses(),
    cuts: injector.listCuts(),
    can_pause: injector.canPause,
  });
  const stateRoute = route(faultsGroup, 'GET /v1/dev/faults', ctx => {
    ctx.body = describe();
  });
  const processRoutes = processActions.map(action =>
    route(
      faultsGroup,
      `POST /v1/dev/faults/servers/{server}/${action}`,
      (ctx, _, { params: { server } }) => {
        requireServer(injector, server);
        if (action === 'pause') requirePausing(injector);
        if (action === 'kill' || action === 'pause') requireAnotherRunning(injector, server);
        injector.control(server, action);
        ctx.body = describe();
      },
    ),
  );
  const linkRoutes = (['PUT', 'DELETE'] as const).map(method =>
    route(
      faultsGroup,
      `${method} /v1/dev/faults/cuts/{from}/{to}`,
      (ctx, _, { params: { from, to } }) => {
        requireLink(injector, [from, to]);
        injector.setCut([from, to], method === 'PUT');
        ctx.body = describe();
      },
    ),
  );
  return [stateRoute, ...processRoutes, ...linkRoutes];
}

function requireServer(injector: FaultInjector, server: string): void {
  const ids = injector.listProcesses().map(({ id }) => id);
  if (ids.includes(server)) return;
  const detail = `there is no local server ${JSON.stringify(server)}`;
  throw new RequestProblem('nodeNotFound', detail, `Use one of ${ids.join(', ')}.`);
}

function requirePausing({ canPause }: FaultInjector): void {
  if (canPause) return;
  const detail = 'this operating system cannot pause a process';
  throw new RequestProblem('badParameter', detail, 'Kill the server, or cut its links.');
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
