import { Client, credentials } from '@grpc/grpc-js';
import test, { type ExecutionContext } from 'ava';
import { ClientToServer } from '../../src/transport/grpc/proto-definitions.ts';
import { sharedCluster } from '../fixtures/shared-cluster.ts';
import { identityWithoutId } from '../fixtures/test-cluster.ts';

/*
 * Released clients recognise a server that lacks a feature by the text of its error. Each test
 * requests a feature that no version has, and names the module of the client that reads the text.
 */

const { getCluster, request } = sharedCluster(test);

/** Returns the first reply to a request that the current client would refuse to send. */
async function call(t: ExecutionContext, method: 'Query' | 'Watch', fields: object) {
  const { host, port } = getCluster().addressOf('n0');
  const client = new Client(`${host}:${port}`, credentials.createInsecure(), {
    'grpc.enable_http_proxy': 0,
  });
  t.teardown(() => client.close());
  const { path, requestSerialize, responseDeserialize } = ClientToServer.service[method];
  const stream = client.makeServerStreamRequest<object, object>(
    path,
    requestSerialize,
    responseDeserialize,
    { ...identityWithoutId, ...fields },
  );
  const [reply] = await stream.toArray();
  return reply;
}

test('a server calls a query that it lacks an "unknown query", for select-entries.ts', async t => {
  const { refused } = await call(t, 'Query', { name: 'journal.future' });
  t.regex(refused.detail, /unknown query/);
});

test('a server quotes the name of a feed that it lacks, for queue-events.ts', async t => {
  const { ended } = await call(t, 'Watch', { machine: 'jobs.future' });
  t.regex(ended.detail, /"jobs\.future"/);
});

test('a server of another cluster avoids the wording of 0.1.0, for cluster-view.ts', async t => {
  const { refused } = await call(t, 'Query', { name: 'keys.range', clusterName: 'other' });
  t.regex(refused.detail, /^(?!this is cluster ").*other/);
});

for (const [path, known, module] of [
  ['/v1/entries/tail', 'history', 'journal-entries.ts'],
  ['/v1/jobs/events', 'details', 'queue-events.ts'],
]) {
  test(`${path} quotes an unknown parameter and no other, for ${module}`, async t => {
    const { body } = await request('GET', `${path}?future=1`);
    t.is(body['code'], 'badParameter');
    t.regex(String(body['detail']), /"future"/);
    t.false(String(body['detail']).includes(`"${known}"`));
  });
}

test('a gateway quotes an unknown field of a job and no other, for trace-context.ts', async t => {
  const { body } = await request('POST', '/v1/jobs', [{ queue: 'mail', payload: 1, future: 1 }]);
  t.regex(String(body['detail']), /"future"/);
  t.notRegex(String(body['detail']), /"trace"/);
});

test('a gateway gives the path of a comparison of unknown type, for transaction-fallback.ts', async t => {
  const { body } = await request('POST', '/v1/txn', { compare: [{ key: 'a', value: [] }] });
  t.is(body['code'], 'wrongShape');
  t.regex(String(body['detail']), /compare\.0\.value/);
});

test('a gateway says that nothing "matches" an unknown path, for http-error.ts', async t => {
  const { body } = await request('GET', '/base/v1/kv');
  t.regex(String(body['detail']), / matches \/base\/v1\//);
});
