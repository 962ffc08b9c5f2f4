import test from 'ava';
import { HttpEvents } from '../../../src/sdk/jobs/backend/http-events.ts';
import { Queue } from '../../../src/sdk/jobs/index.ts';
import { GatewayPool } from '../../../src/sdk/session/gateway-pool.ts';
import { Session } from '../../../src/sdk/session/session.ts';
import { until } from '../../fixtures/until.ts';
import { withMockGateway } from './mock-gateway.ts';
import { workerSafetyCases } from './worker-safety-cases.ts';

for (const { title, run } of workerSafetyCases)
  test(title, t => t.notThrowsAsync(async () => run()));

for (const stall of ['headers', 'body']) {
  test(`Queue reads and writes time out when the gateway never finishes sending the response ${stall}`, t =>
    withMockGateway(
      (_, response) => stall === 'body' && response.write('{'),
      async url => {
        const queue = new Queue(url, 'q', { requestTimeoutMs: 200 });
        const unlimited = new Queue(url, 'q', { requestTimeoutMs: Number.POSITIVE_INFINITY });
        const writes = [queue.add('a', 1), queue.cancel('a'), queue.retry('a'), queue.pause()];
        const reads = [queue.get('a'), queue.describe(), unlimited.finished('a', { waitMs: 10 })];
        await Promise.all([
          ...writes.map(call => t.throwsAsync(call, { code: 'outcomeUnknown' })),
          ...reads.map(call => t.throwsAsync(call, { code: 'serverUnreachable' })),
        ]);
      },
    ));
}

test('HttpEvents reports an error and reconnects with Last-Event-ID when the job event stream sends nothing for idleTimeoutMs', async t => {
  let resumedAfter: unknown;
  await withMockGateway(
    (request, response) => {
      resumedAfter ??= request.headers['last-event-id'];
      response.write('id:7\nevent:start\ndata:{}\n\n');
    },
    async url => {
      const errors: Error[] = [];
      const events = new HttpEvents(
        new Session(new GatewayPool([url], {}), { timeoutMs: 1000, onRetry: undefined }),
        '/v1/jobs/events',
        { onEvent: () => t.fail(), onError: error => errors.push(error) },
        { idleTimeoutMs: 500 },
      );
      t.teardown(() => events.close());
      t.is(await until('a reconnect', () => resumedAfter), '7');
      t.like(errors[0], { code: 'serverUnreachable' });
    },
  );
});
