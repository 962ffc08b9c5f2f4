import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import test from 'ava';
import type { JobBackend } from '../../../src/sdk/jobs/backend/backend.ts';
import { HttpBackend } from '../../../src/sdk/jobs/backend/http-backend.ts';
import { type LeaseLoss, LeaseRenewer } from '../../../src/sdk/jobs/renewal/lease-renewer.ts';

/* Worker behaviour when the cluster is partly or completely unreachable. */

test("a worker that cannot reach the cluster to renew a job's lease reports it as unconfirmed after 80% of the lease duration", async t => {
  const never = new Promise<never>(() => undefined);
  const backend = { settle: () => never, standings: () => never } as unknown as JobBackend;
  const leaseMs = 2500;
  const beganAt = performance.now();
  const lost = new Promise<LeaseLoss>(resolve => {
    const renewer = new LeaseRenewer(backend, resolve);
    t.teardown(() => renewer.close());
    renewer.handle({ type: 'begin', jobs: [{ id: 'job-1', token: 7, leaseMs }] });
  });
  t.deepEqual(await lost, { token: 7, standing: 'unconfirmed' });
  t.true(performance.now() - beganAt >= 0.8 * leaseMs - 1);
});

test('HttpBackend retries the request that completes a job after a 502 from a proxy or a 503 tooManyConnections from the gateway', async t => {
  const settled = { jobs: [{ accepted: true, cancelled: false }] };
  const problem = { code: 'tooManyConnections', detail: 'too many' };
  const responses = [
    { status: 502, body: '<html>bad gateway</html>' },
    { status: 503, body: JSON.stringify(problem) },
    { status: 200, body: JSON.stringify(settled) },
  ];
  const server = createServer((_, response) => {
    const { status, body } = responses.shift() ?? { status: 404, body: '' };
    response.writeHead(status).end(body);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.teardown(() => server.close());
  const { port } = server.address() as AddressInfo;
  const backend = new HttpBackend([`http://127.0.0.1:${port}`]);
  const request = { action: 'complete', id: 'job-1', token: 7, result: 1 } as const;
  await t.notThrowsAsync(backend.settle([request]));
  t.is(responses.length, 0);
});
