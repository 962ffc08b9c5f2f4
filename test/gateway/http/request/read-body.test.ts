import { once } from 'node:events';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import test from 'ava';
import { readBody } from '../../../../src/gateway/http/request/read-body.ts';

test('readBody returns all chunks of a body that is already buffered', async t => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const socket = connect((server.address() as { port: number }).port, '127.0.0.1');
  t.teardown(() => {
    socket.destroy();
    server.close();
  });
  const head = 'PUT / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n';
  socket.write(`${head}2\r\nab\r\n2\r\ncd\r\n0\r\n\r\n`);
  const [req] = await once(server, 'request');
  while (!req.complete) await nextTurn();

  const body = await readBody({ req, state: {} } as never, { maxBytes: 100, hint: '' });

  t.is(body.toString(), 'abcd');
});
