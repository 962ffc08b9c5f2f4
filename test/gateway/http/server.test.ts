import type { RequestListener, Server } from 'node:http';
import { type AddressInfo, connect, type Socket } from 'node:net';
import test from 'ava';
import type { ClusterClient } from '../../../src/client/cluster-client.ts';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { createApp } from '../../../src/gateway/app.ts';
import { Turnstile } from '../../../src/gateway/http/guards/concurrency-limiter.ts';
import { createDoor, type DoorLimits, doorLimits } from '../../../src/gateway/http/server.ts';
import { until } from '../../fixtures/until.ts';
import { JobsApp } from '../jobs-app.ts';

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

const door = (t: Owner, limits: Partial<DoorLimits> = {}): Promise<number> =>
  listen(
    t,
    createDoor((_, response) => response.end('served'), { ...doorLimits, ...limits }),
  );

/** A TCP connection that records everything it receives. */
class Line {
  readonly socket: Socket;
  heard = '';
  isOver = false;

  constructor(t: Owner, port: number) {
    this.socket = connect(port, '127.0.0.1');
    this.socket.setEncoding('utf8').on('data', chunk => {
      this.heard += chunk;
    });
    this.socket.on('error', () => undefined);
    this.socket.on('close', () => {
      this.isOver = true;
    });
    t.teardown(() => this.socket.destroy());
  }

  get problem(): Record<string, unknown> {
    return JSON.parse(this.heard.slice(this.heard.indexOf('\r\n\r\n') + 4));
  }
}

const get = 'GET / HTTP/1.1\r\nHost: 127.0.0.1\r\n';

const framing: readonly (readonly [title: string, sent: string, status: number, code: string])[] = [
  ['plain text', 'hello there\r\n\r\n', 400, 'badRequest'],
  ['a TLS handshake', '\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03', 400, 'badRequest'],
  ['an unknown method', 'FLY / HTTP/1.1\r\nHost: a\r\n\r\n', 400, 'badRequest'],
  ['a space before the colon', `${get}X : 1\r\n\r\n`, 400, 'badRequest'],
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
  ['large headers', `${get}X: ${'x'.repeat(20_000)}\r\n\r\n`, 431, 'headersTooLarge'],
];

for (const [title, sent, status, code] of framing) {
  test(`malformed HTTP gets a JSON error response: ${title}`, async t => {
    const line = new Line(t, await door(t));
    line.socket.write(sent, 'latin1');
    await until('the server responds and closes', () => line.isOver);
    t.regex(line.heard, new RegExp(`^HTTP/1.1 ${status} `));
    t.regex(line.heard, /\r\nContent-Type: application\/problem\+json\r\n/);
    t.regex(line.heard, /\r\nX-Content-Type-Options: nosniff\r\n/);
    t.like(line.problem, { status, code, outcome: 'rejected' });
    t.true(String(line.problem['hint']).length > 10);
  });
}

test('incomplete headers time out with 408', async t => {
  const port = await door(t, { headersTimeoutMs: 300 });
  const startedAt = performance.now();
  const lines = Array.from({ length: 20 }, () => new Line(t, port));
  for (const { socket } of lines) socket.write(get);
  await until('all connections are closed', () => lines.every(({ isOver }) => isOver));
  // With the default check interval of Node.js, this would take 30 s.
  t.true(performance.now() - startedAt < 10_000);
  for (const line of lines) t.like(line.problem, { status: 408, code: 'requestTimeout' });
});

test('an idle connection is closed', async t => {
  const port = await listen(
    t,
    createDoor((_, response) => response.write('a part'), { ...doorLimits, silenceMs: 300 }),
  );
  const line = new Line(t, port);
  line.socket.write(`${get}\r\n`);
  await until('the connection is closed', () => line.isOver);
  t.regex(line.heard, /a part/);
});

test('connections over the limit get 503 until another connection closes', async t => {
  const port = await door(t, { connectionsMax: 5 });
  const lines = Array.from({ length: 5 }, () => new Line(t, port));
  for (const { socket } of lines) socket.write(`${get}\r\n`);
  await until('five are served', () => lines.every(({ heard }) => heard.includes('served')));
  const late = new Line(t, port);
  late.socket.write(`${get}\r\n`);
  await until('the sixth is rejected', () => late.isOver);
  t.regex(late.heard, /^HTTP\/1.1 503 /);
  t.regex(late.heard, /Retry-After: 1\r\n/);
  t.regex(late.heard, /"tooManyConnections"/);
  const silent = new Line(t, port);
  await until('an idle connection over the limit is closed', () => silent.isOver);
  lines[0]?.socket.destroy();
  await until('a new connection is served', async () => {
    const next = new Line(t, port);
    next.socket.write(`${get}\r\n`);
    await until('the server responds', () => next.heard.length > 0);
    return next.heard.includes('served');
  });
});

test('open connections stay bounded during a connection flood', async t => {
  const server = createDoor((_, response) => response.end('served'), {
    ...doorLimits,
    connectionsMax: 10,
  });
  const port = await listen(t, server);
  const lines = Array.from({ length: 500 }, () => new Line(t, port));
  let most = 0;
  await until('all but ten connections are closed', async () => {
    most = Math.max(most, await countOpen(server));
    return lines.filter(({ isOver }) => !isOver).length <= 10;
  });
  t.true(most <= 10 + 64, `${most} connections were open at once`);
  t.is(await countOpen(server), 10);
});

test('busy connections do not starve new connections', async t => {
  let served = 0;
  const port = await listen(
    t,
    createDoor((_, response) => {
      served += 1;
      response.end('served');
    }),
  );
  const busy = Array.from({ length: 300 }, () => new Line(t, port));
  for (const { socket } of busy) {
    socket.on('data', () => socket.write(`${get}\r\n`));
    socket.write(`${get}\r\n`);
  }
  await until('all are served', () => busy.every(({ heard }) => heard !== ''));
  const before = served;
  const newcomers = Array.from({ length: 100 }, () => new Line(t, port));
  for (const { socket } of newcomers) socket.write(`${get}\r\n`);
  await until('all new connections are served', () => newcomers.every(({ heard }) => heard !== ''));
  // Without the scheduler, Node.js serves all 300 clients per new connection: 30,000 requests.
  t.true(served - before < 10_000, `${served - before} requests were served in the meantime`);
});

/** Starts an app whose writes stay in flight until the test ends them. */
function slowApp(t: Owner, turnstile: Turnstile) {
  const ends: (() => void)[] = [];
  const transact = (): Promise<never> =>
    new Promise((_, reject) => ends.push(() => reject(new ClusterError('noLeader', 'over'))));
  const app = new JobsApp(context =>
    createApp({ ...context, turnstile, client: { transact } as unknown as ClusterClient }),
  );
  return { ends, port: listen(t, createDoor(app.listener)) };
}
const put = (bytes: number, more = ''): string =>
  `PUT /v1/kv/a HTTP/1.1\r\nHost: 127.0.0.1\r\n${more}Content-Length: ${bytes}\r\n\r\n`;
const hasLeader = (): boolean => true;

test('a write over the limit gets 429 before its body arrives, and /livez still responds', async t => {
  const turnstile = new Turnstile({ writesMax: 1, bytesMax: 1e6, hasLeader });
  const { ends, port } = slowApp(t, turnstile);
  const [first, second, other] = [1, 2, 3].map(async () => new Line(t, await port));
  (await first)?.socket.write(`${put(1)}x`);
  await until('the first write is in flight', () => ends.length === 1);
  const refused = (await second) as Line;
  refused.socket.write(put(100_000));
  await until('the second write is rejected', () => refused.heard.includes('}'));
  t.regex(refused.heard, /^HTTP\/1.1 429 [\s\S]*\r\nRetry-After: 1\r\n/);
  t.like(refused.problem, { code: 'overloaded', outcome: 'rejected' });
  const health = (await other) as Line;
  health.socket.write(`GET /livez HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n`);
  await until('/livez responds', () => health.heard.includes('alive'));
  ends[0]?.();
  refused.heard = '';
  refused.socket.write(`${'x'.repeat(100_000)}${put(1)}x`);
  await until('the next write is admitted', () => ends.length === 2);
});

test('the shared byte limit counts only the body bytes received so far', async t => {
  const turnstile = new Turnstile({ writesMax: 100, bytesMax: 50_000, hasLeader });
  const { ends, port } = slowApp(t, turnstile);
  const [one, other] = [new Line(t, await port), new Line(t, await port)];
  // Content-Length reserves nothing, so a slow upload cannot block other writes.
  one.socket.write(put(45_000));
  other.socket.write(`${put(40_000)}${'x'.repeat(40_000)}`);
  await until('the second write is in flight', () => ends.length === 1);
  one.socket.write('x'.repeat(20_000));
  await until('the first write is rejected', () => one.heard.includes('}'));
  t.like(one.problem, { status: 429, code: 'overloaded', outcome: 'rejected' });
});

test('an incomplete body times out with 408 at the request deadline', async t => {
  const turnstile = new Turnstile({ writesMax: 100, bytesMax: 50_000, hasLeader });
  const line = new Line(t, await slowApp(t, turnstile).port);
  line.socket.write(`${put(10, 'X-Deadline-Ms: 100\r\n')}x`);
  await until('the server responds and closes', () => line.isOver);
  t.like(line.problem, { status: 408, code: 'requestTimeout', outcome: 'rejected' });
});

test('a complete request gets its own response even if malformed bytes follow it', async t => {
  const { ends, port } = slowApp(t, new Turnstile({ writesMax: 100, bytesMax: 50_000, hasLeader }));
  const line = new Line(t, await port);
  // Content-Length counts characters instead of bytes here, which leaves two extra bytes.
  line.socket.write(`${put('grüße'.length)}grüße`);
  await until('the write is in flight', () => ends.length === 1);
  await new Promise(resolve => setTimeout(resolve, 20));
  t.is(line.heard, '');
  ends[0]?.();
  await until('the server responds and closes', () => line.isOver);
  t.like(line.problem, { code: 'noLeader' });
  t.is(line.heard.split('HTTP/1.1').length, 2, 'exactly one response');
});

test('a malformed request pipelined after a pending write closes the connection silently', async t => {
  const { ends, port } = slowApp(t, new Turnstile({ writesMax: 100, bytesMax: 50_000, hasLeader }));
  const line = new Line(t, await port);
  line.socket.write(`${put(5)}hello`);
  await until('the write is in flight', () => ends.length === 1);
  line.socket.write(`${get}Transfer-Encoding: chunked\r\n\r\nzz\r\n`);
  await until('the connection is closed', () => line.isOver);
  t.is(line.heard, '');
  ends[0]?.();
});

test('pipelined requests run one at a time, in order', async t => {
  const begun: string[] = [];
  const ends: (() => void)[] = [];
  const handler: RequestListener = ({ url = '' }, response) => {
    begun.push(url);
    ends.push(() => response.end(url));
  };
  const server = createDoor(handler);
  const line = new Line(t, await listen(t, server));
  const urls = ['/1', '/2', '/3'];
  line.socket.write(urls.map(url => `GET ${url} HTTP/1.1\r\nHost: a\r\n\r\n`).join(''));
  for (const [place, url] of urls.entries()) {
    await until(`${url} has started`, () => begun.length > place);
    t.deepEqual(begun, urls.slice(0, place + 1));
    ends[place]?.();
  }
  await until('all responses have arrived', () => line.heard.endsWith('/3'));
  line.socket.write(`${get}\r\n${get}\r\n`);
  await until('the next request has started', () => begun.length === 4);
  line.socket.destroy();
  await until('the server notices the disconnect', () =>
    countOpen(server).then(count => count === 0),
  );
  t.is(begun.length, 4, 'queued requests are dropped after a disconnect');
});
