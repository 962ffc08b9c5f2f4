import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import test, { type ExecutionContext } from 'ava';
import { routeRequest } from '../../src/api/calls/route-request.ts';
import { discoverCluster } from '../../src/cli/support/discover-cluster.ts';
import { Gateway } from '../../src/cli/support/gateway.ts';

async function serve(t: ExecutionContext, listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.teardown(() => void server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("discovery follows a redirect only within the gateway's origin", async t => {
  const path = '/v1/endpoints';
  let otherRequests = 0;
  const other = await serve(t, (_, response) => {
    otherRequests += 1;
    response.end('other');
  });
  const locations = new Map([
    [path, '/moved'],
    ['/moved', other],
  ]);
  const url = await serve(t, (request, response) => {
    const location = locations.get(request.url ?? '');
    if (location !== undefined) response.writeHead(307, { location }).end();
    else response.writeHead(404).end(JSON.stringify({ code: 'notFound', message: 'no route' }));
  });
  const gateway = new Gateway(url, {});
  const error = await t.throwsAsync(discoverCluster(gateway), { code: 'refused' });
  t.true(error.message.includes(`redirects to ${other}`));
  t.is(otherRequests, 0);
  t.is(await gateway.request({ ...routeRequest('GET /livez', {}), path }), 'other');
});
