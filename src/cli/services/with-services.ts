import { unlessRejected } from '../../api/core/problem.ts';
import type { ClientOptions } from '../support/access.ts';
import { type Api, createApiRunner, createLocalApi, type LoadRoutes } from '../support/api.ts';
import { Gateway } from '../support/gateway.ts';
import { withServers } from '../support/with-client.ts';

const loadRoutes: LoadRoutes = () => import('../../gateway/services/routes.ts');
const withApi = createApiRunner(loadRoutes);

/** The `api_level` that the service commands need. */
const requiredApiLevel = 1;
const oldGatewayReason = 'the gateway is too old to serve this command over HTTP';

/** Calls `run` with the API. If the gateway of `--url` is too old, the handlers run here. */
export const withServices = (
  options: ClientOptions,
  run: (api: Api) => Promise<void>,
): Promise<void> =>
  withApi(options, async api => {
    const { target } = api;
    if (!(target instanceof Gateway) || (await fetchApiLevel(api)) >= requiredApiLevel)
      return await run(api);
    await withServers(target, oldGatewayReason, servers =>
      createLocalApi(servers, loadRoutes).then(run),
    );
  });

/** Release 0.3.0 lacks the route, and 0.4.0 the field. */
async function fetchApiLevel(api: Api): Promise<number> {
  const request = api.call('GET /v1/endpoints', { expects: 'servers' });
  return (await unlessRejected('notFound', request))?.api_level ?? 0;
}
