import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import test from 'ava';
import { SseResponse } from '../../../src/gateway/http/sse-response.ts';
import { TestBudget } from '../../common/memory/test-budget.ts';
import { checkSseResponse } from './sse-response-checks.ts';

test('a server-sent events response writes nothing more after it has sent its "end" event', t => {
  t.is(checkSseResponse(), undefined);
});

test('ping() and end() do not throw on an event stream that has ended while its client is not reading', async t => {
  const server = createServer().listen(0, '127.0.0.1');
  t.teardown(() => server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const socket = connect(port, '127.0.0.1').on('error', () => undefined);
  t.teardown(() => socket.destroy());
  socket.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
  socket.pause();
  const [, response] = await once(server, 'request');
  const reader = new SseResponse(response, 0, new TestBudget().open('client'));
  reader.write('x'.repeat(8 * 1024 * 1024));
  reader.end('lagging', 'too slow');
  t.notThrows(() => {
    reader.write(':\n\n');
    reader.end('lagging', 'by an old timer');
  });
  const closed = once(response, 'close');
  socket.destroy();
  await closed;
  reader.write(':\n\n');
  t.pass();
});
