import type { IncomingMessage } from 'node:http';
import test from 'ava';
import { requireIntactUrl, restorePath } from '../../../src/gateway/http/guards/restore-path.ts';

function restore(sent: string, url: string): string | undefined {
  const request = { url, headers: { 'x-raft-path': sent } } as unknown as IncomingMessage;
  restorePath(request);
  requireIntactUrl(request);
  return request.url;
}

test('a path that a proxy has normalized is restored without the prefix', t => {
  t.is(restore('/raft/v1/locks/%2Fa', '/v1/locks/a?limit=1'), '/v1/locks/%2Fa?limit=1');
  t.is(restore('/v1/v1/locks/a%2F..%2Fb/watch', '/v1/locks/b/watch'), '/v1/locks/a%2F..%2Fb/watch');
  t.is(restore('/v1/locks/..%2F%25', '/v1/locks/..%2F%25'), '/v1/locks/..%2F%25');
  t.is(restore('/my%20raft/livez', '/livez'), '/livez');
});

test('X-Raft-Path cannot select another name, route or query', t => {
  for (const sent of ['/v1/kv/b', '/v1/locks/..%2Fkv%2Fa', '/v1/kv/b?/../a', '/v1/kv/%', ''])
    t.throws(() => restore(sent, '/v1/kv/a'), { code: 'badParameter' }, sent);
});
