import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import type { ClusterError } from '../../src/common/errors/cluster-error.ts';
import { getBufferBudget } from '../../src/common/memory/process-budget.ts';
import { mebibyte } from '../../src/common/types.ts';
import { createApp, routes } from '../../src/gateway/app.ts';
import type { Exchange } from '../../src/gateway/http/exchange.ts';
import { ConcurrencyLimiter } from '../../src/gateway/http/guards/concurrency-limiter.ts';
import { backlogMin, RequestQueue } from '../../src/gateway/http/guards/request-queue.ts';
import { isEssentialRequest } from '../../src/gateway/http/guards/spare-capacity.ts';
import { InProcessCluster } from '../corruption/in-process-cluster.ts';
import type { Case } from '../fixtures/cases.ts';
import { deleteKey, putKey, txn } from '../fixtures/commands.ts';
import { connectToFakeServers } from '../fixtures/fake-servers.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { until } from '../fixtures/until.ts';
import { InMemoryGateway } from './in-memory-gateway.ts';

const headers = { 'content-type': 'application/json', 'x-gossip-raft': '1' };
const deletion = '{"then":[{"op":"delete","key":"a"}]}';
const insertion = '{"then":[{"op":"put","key":"a","value":"1"}]}';

/** A caller that opens a connection for each request, beside one that hoards connections. */
class Callers {
  readonly sockets: Socket[] = [];
  readonly #port: number;

  constructor(port: number) {
    this.#port = port;
  }

  /** Returns the status and the body of the response. */
  async send(method: string, path: string, body?: string): Promise<string> {
    const options = { host: '127.0.0.1', port: this.#port, agent: false, method, path, headers };
    const [response] = (await once(request(options).end(body), 'response')) as [IncomingMessage];
    return `${response.statusCode} ${await text(response)}`;
  }

  async hoard(count: number, requestHead: string): Promise<void> {
    for (let index = 0; index < count; index += 1) {
      const socket = connect(this.#port, '127.0.0.1').on('error', () => undefined);
      this.sockets.push(socket.resume());
      await once(socket, 'connect');
      socket.write(`${requestHead}\r\nHost: localhost\r\nX-Gossip-Raft: 1\r\n\r\n`);
    }
  }

  waitFor(pattern: RegExp, ...request: Parameters<Callers['send']>): Promise<boolean> {
    return until(`${pattern}`, async () => pattern.test(await this.send(...request)), 10_000);
  }

  /** Checks that diagnosis and every kind of remedy work, and that new data gets `refusal`. */
  async expectOnlyRemedies(job: { id: string; token: number }, refusal: RegExp): Promise<void> {
    await this.waitFor(refusal, 'PUT', '/v1/kv/b', '1');
    assert.match(await this.send('POST', '/v1/txn', insertion), refusal);
    for (const path of ['/livez', '/readyz', '/metrics', '/v1/cluster', '/v1/diagnostics'])
      assert.match(await this.send('GET', path), /^200 /, path);
    const renewal = {
      op: 'bullmq.extend',
      queue: 'q',
      locks: [{ id: '1', token: 't' }],
      lockMs: 1000,
    };
    const operations = JSON.stringify({ operations: [renewal] });
    assert.match(await this.send('POST', '/v1/bullmq/write', operations), /^200 /);
    assert.match(await this.send('DELETE', '/v1/kv/a/b'), /^(200|404) /);
    const completion = JSON.stringify({ token: job.token });
    assert.match(await this.send('POST', `/v1/jobs/${job.id}/complete`, completion), /^200 /);
    assert.match(await this.send('DELETE', '/v1/kv/a'), /^200 /);
    assert.match(await this.send('POST', '/v1/txn', deletion), /^200 /);
  }
}

type Job = { id: string; token: number };

const gatewayCase = (
  title: string,
  limits: object,
  run: (callers: Callers, job: Job) => Promise<void>,
): Case => ({
  title,
  async run() {
    const cluster = await InProcessCluster.start(limits, 'default');
    const callers = new Callers(cluster.gatewayPort);
    try {
      await callers.waitFor(/^20/, 'PUT', '/v1/kv/a', '1');
      await callers.send('POST', '/v1/jobs', '{"payload":1}');
      const claim = await callers.send('POST', '/v1/jobs/claim', '{"worker":"w"}');
      await run(callers, JSON.parse(claim.slice(4)).jobs[0]);
      for (const socket of callers.sockets) socket.destroy();
      await callers.waitFor(/^20/, 'PUT', '/v1/kv/b', '1');
    } finally {
      for (const socket of callers.sockets) socket.destroy();
      await cluster.stop();
    }
  },
});

export const spareCapacityCases: readonly Case[] = [
  gatewayCase(
    'a gateway without free connections or streams reports it, and serves diagnosis and remedies',
    { httpConnectionsMax: 20, httpStreamsMax: 2 },
    async (callers, job) => {
      await callers.hoard(2, 'GET /v1/watch?prefix=a HTTP/1.1');
      await callers.waitFor(/connectionsExhausted.*open streams/, 'GET', '/v1/diagnostics');
      await callers.hoard(17, 'GET /livez HTTP/1.1');
      await callers.waitFor(/YELLOW.*HTTP connections of the gateway are near/, 'GET', '/readyz');
      await callers.hoard(10, 'GET /livez HTTP/1.1');
      await callers.waitFor(/HTTP connections of the gateway are at/, 'GET', '/v1/cluster');
      await callers.expectOnlyRemedies(job, /^503 .*tooManyConnections/);
    },
  ),
  gatewayCase(
    'a stalled upload that exceeds the write buffer blocks no other write',
    { uncommittedMaxBytes: 100_000 },
    async callers => {
      await callers.hoard(
        1,
        'PUT /v1/kv/c HTTP/1.1\r\nX-Deadline-Ms: 60000\r\nContent-Length: 200000',
      );
      callers.sockets[0]?.write(Buffer.alloc(150_000));
      await until('the upload has arrived', () => getBufferBudget().usedBytes >= 150_000);
      assert.match(await callers.send('PUT', '/v1/kv/b', '1'), /^20/);
    },
  ),
  {
    title: 'a gateway whose write buffer is full serves remedies, and rejects other writes',
    run: async () => {
      const limiter = new ConcurrencyLimiter({
        writesMax: 10,
        bytesMax: 10,
        hasLeader: () => true,
      });
      const gateway = new InMemoryGateway(context => createApp({ ...context, limiter }));
      await gateway.post('/v1/txn', insertion);
      const slowWrite = { req: { socket: {}, headers: {} }, state: {} } as Exchange;
      await limiter.run(slowWrite, async () => {
        slowWrite.state.permit?.addBody(100);
        const responses = [
          await gateway.post('/v1/txn', insertion),
          await gateway.request({ method: 'PUT', path: '/v1/kv/b', body: '1' }),
          await gateway.request({ method: 'DELETE', path: '/v1/kv/a' }),
          await gateway.post('/v1/txn', deletion),
        ];
        assert.deepEqual(
          responses.map(({ status }) => status),
          [429, 429, 200, 200],
        );
      });
    },
  },
  {
    title: 'an urgent request passes a backlog without being shed, and takes turns with it',
    run: () => {
      const queue = new RequestQueue<{ lateAtMs: number; name: string }>();
      for (let count = 0; count < 2 * backlogMin; count += 1)
        queue.add({ lateAtMs: 0, name: 'late' });
      for (const name of ['first', 'second']) queue.add({ lateAtMs: 0, name }, true);
      const taken = [0, 1, 2].map(() => queue.take(1));
      const outcomes = taken.map(next => `${next?.request.name} ${next?.isShed}`);
      assert.deepEqual(outcomes, ['first false', 'late true', 'second false']);
    },
  },
  {
    title: 'a client at its limit of pending bytes still queues a deletion',
    run: async () => {
      const scope = new TeardownScope();
      const client = await connectToFakeServers(scope, [{}]);
      const operations = [
        putKey('a', 'x'.repeat(mebibyte - 500)),
        putKey('b'.repeat(999), ''),
        deleteKey('b'.repeat(999)),
      ];
      const codes = await Promise.all(
        operations.map(operation =>
          client
            .transact(txn(operation), { timeoutMs: 200 })
            .catch(({ code }: ClusterError) => code),
        ),
      ).finally(() => scope.end());
      // The fake leader never acknowledges, so a write that was queued times out.
      const wereRejected = codes.map(code => code === 'overloaded');
      assert.deepEqual(wereRejected, [false, true, false]);
    },
  },
  {
    title: 'every route that revokes, removes, renews or releases may use spare capacity',
    run: () => {
      const remedyPattern =
        /(revoke|remove|clean|trim|compact|snapshots?|renew|release|keepalive|heartbeat|v1\/steps)$/;
      const missing = routes
        .map(({ method, path }) => ({ method: method.toUpperCase(), url: path }))
        .filter(({ method, url }) => method === 'DELETE' || remedyPattern.test(url))
        .filter(line => !isEssentialRequest(line));
      assert.deepEqual(missing, []);
      assert.ok(!isEssentialRequest({ method: 'POST', url: '/v1/jobs/claim' }));
    },
  },
];
