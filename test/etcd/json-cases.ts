import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { connect } from 'node:net';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import type { Message } from './etcd-client.ts';
import type { EtcdCase, EtcdServers } from './etcd-servers.ts';

async function open(
  { ports: [port] }: EtcdServers,
  path: string,
  body?: string,
  headers = {},
): Promise<IncomingMessage> {
  const method = body === undefined ? 'GET' : 'POST';
  const outgoing = request({ host: '127.0.0.1', port, path, method, headers, agent: false });
  outgoing.on('error', () => undefined).end(body);
  return (await once(outgoing, 'response'))[0];
}

async function send(...parameters: Parameters<typeof open>): Promise<Message> {
  const response = await open(...parameters);
  return { status: response.statusCode, ...JSON.parse(await text(response)) };
}

export const jsonCases: readonly EtcdCase[] = [
  {
    title: 'the JSON routes use base64, quoted integers and enum names, and omit default values',
    run: async servers => {
      assert.deepEqual(await send(servers, '/version'), {
        status: 200,
        // kubeadm 1.34 needs at least 3.5.24.
        etcdserver: '3.5.30',
        etcdcluster: '3.5.0',
      });
      assert.deepEqual(await send(servers, '/health'), { status: 200, health: 'true', reason: '' });
      const lease = await send(
        servers,
        '/v3/lease/grant',
        '\ufeff{"ID": 9007199254740993,\r\n"TTL": "60"}\r\n',
      );
      assert.deepEqual([lease.ID, lease.TTL], ['9007199254740993', '60']);
      const put = { key: 'anNvbg==', lease: lease.ID, prevKv: true, unknown: 1 };
      const compare = [{ key: put.key, target: 'CREATE', create_revision: 0 }];
      const txn = await send(
        servers,
        '/v3/kv/txn',
        JSON.stringify({ compare, success: [{ requestPut: put }] }),
      );
      const { revision } = txn.header;
      assert.deepEqual(txn.responses, [{ response_put: { header: { revision } } }]);
      const { header: _, ...range } = await send(servers, '/v3/kv/range', '{"key":"anNvbg=="}');
      const kv = {
        key: put.key,
        create_revision: revision,
        mod_revision: revision,
        version: '1',
        lease: lease.ID,
      };
      assert.deepEqual(range, { status: 200, kvs: [kv], count: '1' });
    },
  },
  {
    title: 'a JSON stream reads several requests and sends one line per response',
    run: async servers => {
      const keepAlives = await text(
        await open(servers, '/v3/lease/keepalive', '{"ID":1e3} {"ID":"1001"}'),
      );
      assert.deepEqual(
        keepAlives
          .trim()
          .split('\n')
          .map(line => JSON.parse(line).result.ID),
        ['1000', '1001'],
      );
      const watch = await open(servers, '/v3/watch', '{"create_request":{"key":"anNvbg=="}}');
      const lines = createInterface(watch)[Symbol.asyncIterator]();
      assert.equal(JSON.parse((await lines.next()).value ?? '').result.created, true);
      await servers.client.call('KV/DeleteRange', { key: 'json' });
      assert.equal(JSON.parse((await lines.next()).value ?? '').result.events[0].type, 'DELETE');
      await lines.return?.();
      watch.on('error', () => undefined).destroy();
    },
  },
  {
    title: 'the JSON routes refuse malformed requests with the field and the expected form',
    run: async servers => {
      const refusals: readonly (readonly [string, string | undefined, number, RegExp])[] = [
        ['/v3/kv/put', '{"key":', 400, /must be a JSON object/],
        ['/v3/kv/put', '[]', 400, /must be a JSON object/],
        ['/v3/kv/put', '{"key":"plain text"}', 400, /key must be a base64 string/],
        [
          '/v3/kv/put',
          '{"key":"YQ==","lease":"9223372036854775808"}',
          400,
          /lease must be a 64-bit integer/,
        ],
        ['/v3/kv/put', '{"key":"YQ==","lease":1.5}', 400, /lease must be a 64-bit integer/],
        ['/v3/kv/txn', '{"compare":[{"target":"mod"}]}', 400, /target must be one of VERSION/],
        [
          '/v3/kv/txn',
          `${'{"success":[{"request_txn":'.repeat(2000)}{}${'}]}'.repeat(2000)}`,
          400,
          /nested at most/,
        ],
        ['/v3/watch', '{"create_request":7}', 400, /create_request must be a JSON object/],
        ['/v3/lease/revoke', '{"ID":404}', 404, /^etcdserver: requested lease not found$/],
        ['/v3/kv/range', undefined, 405, /Method Not Allowed/],
        ['/v2/keys/a', undefined, 501, /use the v3 API/],
      ];
      for (const [path, body, status, message] of refusals) {
        const response = await send(servers, path, body);
        assert.equal(response.status, status, body?.slice(0, 80));
        assert.match(response.error, message);
      }
      const oversized = await send(servers, '/v3/kv/put', '', { 'content-length': 5_000_000 });
      assert.equal(oversized.error, 'etcdserver: request is too large');
    },
  },
  {
    title: 'the JSON routes refuse requests from web pages and for foreign host names',
    run: async servers => {
      for (const headers of [
        { origin: 'http://page.example' },
        { 'sec-fetch-site': 'cross-site' },
        { host: 'rebound.example' },
      ]) {
        assert.equal(
          (await send(servers, '/v3/kv/put', '{"key":"Y3NyZg==","value":"MQ=="}', headers)).status,
          403,
        );
      }
      assert.equal(await servers.client.get('csrf'), undefined);
    },
  },
  {
    title: 'the JSON routes run pipelined requests in order',
    run: async servers => {
      const post = (path: string, body: string, headers = '') =>
        `POST /v3/kv/${path} HTTP/1.1\r\nHost: localhost\r\n${headers}Content-Length: ${body.length}\r\n\r\n${body}`;
      const socket = connect(servers.ports[0] ?? 0, '127.0.0.1');
      socket.write(
        post('put', '{"key":"cGlwZQ==","value":"MQ=="}') +
          post('range', '{"key":"cGlwZQ==","serializable":true}', 'Connection: close\r\n'),
      );
      assert.match(await text(socket), /"value":"MQ=="/);
    },
  },
  {
    title: 'the call that needs no credentials accepts only a small request',
    run: async servers => {
      const body = JSON.stringify({ name: 'x'.repeat(2000) });
      const { error } = await send(servers, '/v3/auth/authenticate', body);
      assert.equal(error, 'etcdserver: request is too large');
    },
  },
];
