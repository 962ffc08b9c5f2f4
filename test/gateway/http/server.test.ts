import type { RequestListener, Server } from 'node:http';
import { type AddressInfo, connect, type Socket } from 'node:net';
import test from 'ava';
import type { ClusterClient } from '../../../src/client/cluster-client.ts';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { getBufferBudget } from '../../../src/common/memory/process-budget.ts';
import { createApp } from '../../../src/gateway/app.ts';
import { ConcurrencyLimiter } from '../../../src/gateway/http/guards/concurrency-limiter.ts';
import {
  createHttpServer,
  defaultHttpLimits,
  type HttpLimits,
} from '../../../src/gateway/http/server.ts';
import { until } from '../../fixtures/until.ts';
import { InMemoryGateway } from '../in-memory-gateway.ts';

/* Tests the HTTP server over raw sockets, without a cluster. */

type Owner = { teardown(run: () => void): unknown };

async function listen(t: Owner, server: Server): Promise<number> {
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => {
    server.close();
    server.closeAllConnections();
  });
  return (server.address() as AddressInfo).port;
}

const countOpen = (server: Server): Promise<number> =>
  new Promise(resolve => server.getConnections((_, open) => resolve(open)));

const startServer = (t: Owner, limits: Partial<HttpLimits> = {}): Promise<number> =>
  listen(
    t,
    createHttpServer((_, response) => response.end('served'), { ...defaultHttpLimits, ...limits }),
  );

/** A TCP connection that records everything it receives. */
class RawClient {
  readonly socket: Socket;
  received = '';
  isClosed = false;

  constructor(t: Owner, port: number) {
    this.socket = connect(port, '127.0.0.1');
    this.socket.setEncoding('utf8').on('data', chunk => {
      this.received += chunk;
    });
    this.socket.on('error', () => undefined);
    this.socket.on('close', () => {
      this.isClosed = true;
    });
    t.teardown(() => this.socket.destroy());
  }

  get problem(): Record<string, unknown> {
    return JSON.parse(this.received.slice(this.received.indexOf('\r\n\r\n') + 4));
  }
}

const get = 'GET / HTTP/1.1\r\nHost: 127.0.0.1\r\n';

const malformedRequests: readonly (readonly [
  title: string,
  sent: string,
  status: number,
  code: string,
])[] = [
  ['text that is not HTTP', 'hello there\r\n\r\n', 400, 'badRequest'],
  ['a TLS handshake', '\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03', 400, 'badRequest'],
  ['an unknown method', 'FLY / HTTP/1.1\r\nHost: a\r\n\r\n', 400, 'badRequest'],
  ['a header name followed by a space', `${get}X : 1\r\n\r\n`, 400, 'badRequest'],
  [
    'two Content-Length headers',
    `${get}Content-Length: 1\r\nContent-Length: 2\r\n\r\n`,
    400,
    'badRequest',
  ],
  [
    'Content-Length with chunked encoding',
    `${get}Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n`,
    400,
    'badRequest',
  ],
  ['headers over the size limit', `${get}X: ${'x'.repeat(20_000)}\r\n\r\n`, 431, 'headersTooLarge'],
];

for (const [title, sent, status, code] of malformedRequests) {
  test(`the HTTP server sends a JSON error and closes the connection when it receives ${title}`, async t => {
    const client = new RawClient(t, await startServer(t));
    client.socket.write(sent, 'latin1');
    await until('the server responds and closes', () => client.isClosed);
    t.regex(client.received, new RegExp(`^HTTP/1.1 ${status} `));
    t.regex(client.received, /\r\nContent-Type: application\/problem\+json\r\n/);
    t.regex(client.received, /\r\nCache-Control: no-store\r\n/);
    t.regex(client.received, /\r\nX-Content-Type-Options: nosniff\r\n/);
    t.like(client.problem, { status, code, outcome: 'rejected' });
    t.true(String(client.problem['hint']).length > 10);
  });
}

test('the HTTP server responds with 408 and disconnects when the request headers are incomplete after headersTimeoutMs', async t => {
  const port = await startServer(t, { headersTimeoutMs: 300 });
  const startedAt = performance.now();
  const clients = Array.from({ length: 20 }, () => new RawClient(t, port));
  for (const { socket } of clients) socket.write(get);
  await until('all connections are closed', () => clients.every(({ isClosed }) => isClosed));
  // With the default check interval of Node.js, this would take 30 s.
  t.true(performance.now() - startedAt < 10_000);
  for (const client of clients) t.like(client.problem, { status: 408, code: 'requestTimeout' });
});

test('the HTTP server closes a connection that has been idle for idleTimeoutMs in the middle of a response', async t => {
  const port = await listen(
    t,
    createHttpServer((_, response) => response.write('a part'), {
      ...defaultHttpLimits,
      idleTimeoutMs: 300,
    }),
  );
  const client = new RawClient(t, port);
  client.socket.write(`${get}\r\n`);
  await until('the connection is closed', () => client.isClosed);
  t.regex(client.received, /a part/);
});

test('at its connection limit, the HTTP server responds to new connections with 503 until an existing connection closes', async t => {
  const port = await startServer(t, { connectionsMax: 5 });
  const clients = Array.from({ length: 5 }, () => new RawClient(t, port));
  for (const { socket } of clients) socket.write(`${get}\r\n`);
  await until('five are served', () =>
    clients.every(({ received }) => received.includes('served')),
  );
  const excessClient = new RawClient(t, port);
  excessClient.socket.write(`${get}\r\n`);
  await until('the sixth is rejected', () => excessClient.isClosed);
  t.regex(excessClient.received, /^HTTP\/1.1 503 /);
  t.regex(excessClient.received, /Retry-After: 1\r\n/);
  t.regex(excessClient.received, /"tooManyConnections"/);
  const silentClient = new RawClient(t, port);
  await until('an idle connection over the limit is closed', () => silentClient.isClosed);
  clients[0]?.socket.destroy();
  await until('a new connection is served', async () => {
    const next = new RawClient(t, port);
    next.socket.write(`${get}\r\n`);
    await until('the server responds', () => next.received.length > 0);
    return next.received.includes('served');
  });
});

test('the HTTP server keeps the number of open sockets bounded when 500 clients connect at once with a connection limit of 10', async t => {
  const server = createHttpServer((_, response) => response.end('served'), {
    ...defaultHttpLimits,
    connectionsMax: 10,
  });
  const port = await listen(t, server);
  const clients = Array.from({ length: 500 }, () => new RawClient(t, port));
  let peak = 0;
  await until('all but ten connections are closed', async () => {
    peak = Math.max(peak, await countOpen(server));
    return clients.filter(({ isClosed }) => !isClosed).length <= 10;
  });
  t.true(peak <= 10 + 64, `${peak} connections were open at once`);
  t.is(await countOpen(server), 10);
});

test('the HTTP server does not starve new connections while 300 existing connections send requests continuously', async t => {
  let servedCount = 0;
  const port = await listen(
    t,
    createHttpServer((_, response) => {
      servedCount += 1;
      response.end('served');
    }),
  );
  const busyClients = Array.from({ length: 300 }, () => new RawClient(t, port));
  for (const { socket } of busyClients) {
    socket.on('data', () => socket.write(`${get}\r\n`));
    socket.write(`${get}\r\n`);
  }
  await until('all are served', () => busyClients.every(({ received }) => received !== ''));
  const servedBefore = servedCount;
  const newClients = Array.from({ length: 100 }, () => new RawClient(t, port));
  for (const { socket } of newClients) socket.write(`${get}\r\n`);
  await until('all new connections are served', () =>
    newClients.every(({ received }) => received !== ''),
  );
  // Without the scheduler, Node.js serves all 300 clients per new connection: 30,000 requests.
  t.true(
    servedCount - servedBefore < 10_000,
    `${servedCount - servedBefore} requests were served in the meantime`,
  );
});

/** Starts an app whose writes stay in flight until the test ends them. */
function slowApp(t: Owner, limiter: ConcurrencyLimiter) {
  const finishers: (() => void)[] = [];
  const transact = (): Promise<never> =>
    new Promise((_, reject) => finishers.push(() => reject(new ClusterError('noLeader', 'over'))));
  const app = new InMemoryGateway(context =>
    createApp({ ...context, limiter, client: { transact } as unknown as ClusterClient }),
  );
  return { ends: finishers, port: listen(t, createHttpServer(app.listener)) };
}
const put = (bytes: number, extraHeaders = ''): string =>
  `PUT /v1/kv/a HTTP/1.1\r\nHost: 127.0.0.1\r\n${extraHeaders}Content-Length: ${bytes}\r\n\r\n`;
const hasLeader = (): boolean => true;

test('a write over the concurrency limit gets 429 before its body arrives, and /livez still responds', async t => {
  const limiter = new ConcurrencyLimiter({ writesMax: 1, bytesMax: 1e6, hasLeader });
  const { ends: finishers, port } = slowApp(t, limiter);
  const [first, second, other] = [1, 2, 3].map(async () => new RawClient(t, await port));
  (await first)?.socket.write(`${put(1)}x`);
  await until('the first write is in flight', () => finishers.length === 1);
  const refused = (await second) as RawClient;
  refused.socket.write(put(100_000));
  await until('the second write is rejected', () => refused.received.includes('}'));
  t.regex(refused.received, /^HTTP\/1.1 429 [\s\S]*\r\nRetry-After: 1\r\n/);
  t.like(refused.problem, { code: 'overloaded', outcome: 'rejected' });
  const health = (await other) as RawClient;
  health.socket.write(`GET /livez HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n`);
  await until('/livez responds', () => health.received.includes('alive'));
  finishers[0]?.();
  refused.received = '';
  refused.socket.write(`${'x'.repeat(100_000)}${put(1)}x`);
  await until('the next write is admitted', () => finishers.length === 2);
});

test('the limit on in-flight write bytes counts a body once it is complete', async t => {
  const limiter = new ConcurrencyLimiter({ writesMax: 100, bytesMax: 50_000, hasLeader });
  const { ends: finishers, port } = slowApp(t, limiter);
  const [slow, other] = [new RawClient(t, await port), new RawClient(t, await port)];
  // Content-Length reserves nothing, so a slow upload cannot block other writes.
  slow.socket.write(put(45_000));
  other.socket.write(`${put(40_000)}${'x'.repeat(40_000)}`);
  await until('the second write is in flight', () => finishers.length === 1);
  slow.socket.write('x'.repeat(45_000));
  await until('the first write is rejected', () => slow.received.includes('}'));
  t.like(slow.problem, { status: 429, code: 'overloaded', outcome: 'rejected' });
});

test.serial(
  'a stalled upload holds no write slot, and takes one when its body is complete',
  async t => {
    const limiter = new ConcurrencyLimiter({ writesMax: 1, bytesMax: 50_000, hasLeader });
    const { ends: finishers, port } = slowApp(t, limiter);
    const [slow, other] = [new RawClient(t, await port), new RawClient(t, await port)];
    const usedBytes = getBufferBudget().usedBytes;
    slow.socket.write(`${put(15_000)}${'x'.repeat(14_999)}`);
    await until('the upload has arrived', () => getBufferBudget().usedBytes !== usedBytes);
    other.socket.write(`${put(10_000)}${'x'.repeat(10_000)}`);
    await until('the other write is in flight', () => finishers.length === 1);
    finishers[0]?.();
    await until('the other write has ended', () => other.received.includes('}'));
    slow.socket.write('x');
    await until('the upload is in flight', () => finishers.length === 2);
    other.received = '';
    other.socket.write(`${put(1)}x`);
    await until('the next write is rejected', () => other.received.includes('}'));
    t.like(other.problem, { status: 429, code: 'overloaded' });
  },
);

test('the gateway responds with 408 when the request body is still incomplete at the deadline set by X-Deadline-Ms', async t => {
  const limiter = new ConcurrencyLimiter({ writesMax: 100, bytesMax: 50_000, hasLeader });
  const client = new RawClient(t, await slowApp(t, limiter).port);
  client.socket.write(`${put(10, 'X-Deadline-Ms: 2000\r\n')}x`);
  await until('the server responds and closes', () => client.isClosed);
  t.like(client.problem, { status: 408, code: 'requestTimeout', outcome: 'rejected' });
});

test('a PUT followed by stray bytes beyond its Content-Length gets the response to the write, not an HTTP parse error', async t => {
  const { ends: finishers, port } = slowApp(
    t,
    new ConcurrencyLimiter({ writesMax: 100, bytesMax: 50_000, hasLeader }),
  );
  const client = new RawClient(t, await port);
  // Content-Length counts characters instead of bytes here, which leaves two extra bytes.
  client.socket.write(`${put('grüße'.length)}grüße`);
  await until('the write is in flight', () => finishers.length === 1);
  await new Promise(resolve => setTimeout(resolve, 20));
  t.is(client.received, '');
  finishers[0]?.();
  await until('the server responds and closes', () => client.isClosed);
  t.like(client.problem, { code: 'noLeader' });
  t.is(client.received.split('HTTP/1.1').length, 2, 'exactly one response');
});

test('the HTTP server closes the connection without a response when a request with a malformed body is pipelined after a pending write', async t => {
  const { ends: finishers, port } = slowApp(
    t,
    new ConcurrencyLimiter({ writesMax: 100, bytesMax: 50_000, hasLeader }),
  );
  const client = new RawClient(t, await port);
  client.socket.write(`${put(5)}hello`);
  await until('the write is in flight', () => finishers.length === 1);
  client.socket.write(`${get}Transfer-Encoding: chunked\r\n\r\nzz\r\n`);
  await until('the connection is closed', () => client.isClosed);
  t.is(client.received, '');
  finishers[0]?.();
});

test('the HTTP server handles pipelined requests one at a time, in order, and drops queued ones when the client disconnects', async t => {
  const started: string[] = [];
  const finishers: (() => void)[] = [];
  const handler: RequestListener = ({ url = '' }, response) => {
    started.push(url);
    finishers.push(() => response.end(url));
  };
  const server = createHttpServer(handler);
  const client = new RawClient(t, await listen(t, server));
  const urls = ['/1', '/2', '/3'];
  client.socket.write(urls.map(url => `GET ${url} HTTP/1.1\r\nHost: a\r\n\r\n`).join(''));
  for (const [index, url] of urls.entries()) {
    await until(`${url} has started`, () => started.length > index);
    t.deepEqual(started, urls.slice(0, index + 1));
    finishers[index]?.();
  }
  await until('all responses have arrived', () => client.received.endsWith('/3'));
  client.socket.write(`${get}\r\n${get}\r\n`);
  await until('the next request has started', () => started.length === 4);
  client.socket.destroy();
  await until('the server notices the disconnect', () =>
    countOpen(server).then(count => count === 0),
  );
  t.is(started.length, 4, 'queued requests are dropped after a disconnect');
});
