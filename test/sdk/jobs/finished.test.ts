import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import test, { type ExecutionContext } from 'ava';
import { GrpcBackend } from '../../../src/sdk/jobs/backend/grpc-backend.ts';
import { HttpBackend } from '../../../src/sdk/jobs/backend/http-backend.ts';
import { readFinishedJob } from '../../../src/sdk/jobs/queue/job-reads.ts';
import { until } from '../../fixtures/until.ts';
import { InMemoryGateway } from '../../gateway/in-memory-gateway.ts';

/* A wait for a job races the job's removal. These tests decide each race. */

async function connectOverHttp(t: ExecutionContext, app: InMemoryGateway): Promise<HttpBackend> {
  const server = createServer(app.listener).listen(0, '127.0.0.1');
  t.teardown(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return new HttpBackend([`http://127.0.0.1:${(server.address() as AddressInfo).port}`], {});
}

for (const transport of ['gRPC', 'HTTP']) {
  async function startWaiting(t: ExecutionContext) {
    const app = new InMemoryGateway();
    const backend =
      transport === 'HTTP' ? await connectOverHttp(t, app) : new GrpcBackend(app.client);
    await app.post('/v1/jobs', { id: 'j', payload: 1 });
    const finished = readFinishedJob(backend, 'j');
    await until('the wait to begin', () => app.watchCount === 1);
    const steer = (action: 'cancel' | 'retry' | 'remove') =>
      app.log.do({ op: 'jobs.steer', action, ids: ['j'] });
    return { app, backend, finished, steer };
  }

  test(`a wait returns a job that is removed right after the first read of its end, over ${transport}`, async t => {
    const { app, finished, steer } = await startWaiting(t);
    steer('cancel');
    app.afterQuery = () => steer('remove');
    app.notifyWatchers();
    t.like(await finished, { id: 'j', state: 'cancelled' });
  });

  test(`a wait reports how a job ended that is removed before it can be read, over ${transport}`, async t => {
    const { app, backend, finished, steer } = await startWaiting(t);
    steer('cancel');
    steer('remove');
    app.notifyWatchers();
    t.like(await t.throwsAsync(finished), { code: 'jobNotFound', reason: 'cancelled' });
    const later = await t.throwsAsync(readFinishedJob(backend, 'j'), { message: /does not exist/ });
    t.like(later, { code: 'jobNotFound', reason: undefined });
  });

  test(`a wait reports no end for a job that was retried and then removed, over ${transport}`, async t => {
    const { app, finished, steer } = await startWaiting(t);
    steer('cancel');
    steer('retry');
    await app.post('/v1/jobs/j/remove');
    t.like(await t.throwsAsync(finished), { code: 'jobNotFound', reason: undefined });
  });
}
