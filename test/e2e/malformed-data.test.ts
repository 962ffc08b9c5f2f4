import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client, credentials } from '@grpc/grpc-js';
import test, { type ExecutionContext } from 'ava';
import type { ClusterError } from '../../src/common/errors/cluster-error.ts';
import { connect, TextKeys } from '../../src/sdk/client.ts';
import { Random } from '../../src/simulation/core/random.ts';
import {
  ClientToServer,
  Raft,
  ServerToServer,
} from '../../src/transport/grpc/proto-definitions.ts';
import { mutateBytes } from '../common/codec/mutate-bytes.ts';
import { append, txn } from '../fixtures/commands.ts';
import { testUnless } from '../fixtures/prerequisites.ts';
import { buildRelease, missingRelease, type Release } from '../fixtures/release-build.ts';
import { identityWithoutId, TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const options = { timeoutMs: 30_000 };

function connectTo(t: ExecutionContext, cluster: TestCluster) {
  const client = connect({ config: join(cluster.folder, 'client.json') });
  t.teardown(() => client.close());
  return client;
}

/** Runs `write` against one server of a release, then starts the current build on its data. */
async function upgradeFrom(
  t: ExecutionContext,
  release: Release,
  write: (cluster: TestCluster) => Promise<void>,
): Promise<TestCluster> {
  const { main } = buildRelease(release);
  const cluster = await TestCluster.create(t, { count: 1 });
  cluster.startServer('n0', [], main);
  cluster.startGateway(main);
  await cluster.leader();
  await write(cluster);
  await cluster.kill('n0', 'client');
  cluster.startServer('n0');
  cluster.startGateway();
  await cluster.leader();
  await until('the upgrade', async () => (await cluster.get('/v1/kv')).status === 200);
  return cluster;
}

test.serial(
  'journal appends that are not JSON arrays of objects are rejected, while valid appends sent concurrently commit',
  async t => {
    const cluster = await TestCluster.start(t, { count: 1 });
    const client = connectTo(t, cluster);
    const outcomes = await Promise.all(
      ['[{"n":1}]', '{"a":1}', '[7]', '[{"n":2}]'].map(json =>
        client.transact(txn(append(json, 1, json)), options).then(
          ({ result }) => result.type,
          ({ code, outcome, message }: ClusterError) =>
            `${outcome} ${code} ${message.split(' ')[0]}`,
        ),
      ),
    );
    t.deepEqual(outcomes, [
      'done',
      'rejected invalidOperation success[0].data',
      'rejected invalidOperation success[0].data[0]',
      'done',
    ]);
    t.like(await cluster.entries(), [
      { seq: 1, data: { n: 1 } },
      { seq: 2, data: { n: 2 } },
    ]);
  },
);

test.serial('a server survives empty and undecodable requests on every RPC', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const client = new Client(
    `localhost:${cluster.addressOf('n0').port}`,
    credentials.createInsecure(),
    { 'grpc.enable_http_proxy': 0 },
  );
  t.teardown(() => client.close());
  const raw = (bytes: Buffer): Buffer => bytes;
  const send = (path: string, bytes: Buffer) =>
    new Promise(resolve => {
      const call = client.makeServerStreamRequest(path, raw, raw, bytes, {
        deadline: Date.now() + 10_000,
      });
      call
        .on('data', () => call.cancel())
        .on('error', resolve)
        .on('end', resolve);
    });
  const random = new Random(1);
  for (const { service } of [ClientToServer, ServerToServer, Raft]) {
    for (const { path, requestSerialize } of Object.values(service)) {
      const emptyRequest = Buffer.from(
        requestSerialize({ ...identityWithoutId, envelope: { ...identityWithoutId, to: 'n0' } }),
      );
      const mutatedRequests = Array.from({ length: 10 }, () => mutateBytes(emptyRequest, random));
      await Promise.all(
        [emptyRequest, Buffer.of(0x0a, 0xff), ...mutatedRequests].map(bytes => send(path, bytes)),
      );
    }
  }
  t.is((await cluster.put([{}])).status, 200);
  t.notRegex(cluster.output('n0'), /a request failed/);
});

testUnless(missingRelease('0.3.0'))(
  'malformed journal entries written by 0.3.0 are returned as valid JSON',
  async t => {
    const cluster = await upgradeFrom(t, '0.3.0', async old => {
      await connectTo(t, old).transact(
        txn(append('a', 1, '{"a":1}'), append('b', 1, '[{\n"b":2}]')),
        options,
      );
    });
    const expected = [
      { seq: 1, data: { malformed: '{"a":1}' } },
      { seq: 2, data: { b: 2 } },
    ];
    t.like(await cluster.entries(), expected);
    cluster.signal('n0', 'SIGTERM');
    await cluster.waitForExit('n0');
    const file = join(cluster.folder, 'export.jsonl');
    execFileSync(process.execPath, [
      'dist/main.js',
      'export',
      join(cluster.folder, 'data', 'n0'),
      file,
    ]);
    const lines = readFileSync(file, 'utf8')
      .trim()
      .split('\n')
      .map(line => JSON.parse(line));
    t.like(
      lines.filter(({ type }) => type === 'object'),
      expected,
    );
  },
);

testUnless(missingRelease('0.1.0'))(
  'a key from release 0.1.0 that the upgrade lengthens beyond the 1,024-byte limit can still be listed, read and deleted',
  async t => {
    const oldKey = `\0${'z'.repeat(1023)}`;
    const pathOf = (key: string): string => `/v1/kv/${encodeURIComponent(key)}`;
    const cluster = await upgradeFrom(t, '0.1.0', async old => {
      for (const key of ['\0a', oldKey, '\0{'])
        t.is((await old.send('PUT', pathOf(key), '1')).status, 201);
    });
    const key = `\u0001${oldKey}`;
    const { body } = await cluster.get<{ cursor: string }>('/v1/kv?limit=1');
    t.like((await cluster.get(`/v1/kv?limit=1&cursor=${body.cursor}`)).body, { keys: [{ key }] });
    t.is((await cluster.send('GET', pathOf(key))).body, '1');
    const keys = new TextKeys(connectTo(t, cluster), options);
    t.is(await keys.get(key), '1');
    t.is((await cluster.send('PUT', pathOf(key), '2')).status, 400);
    t.is((await cluster.send('DELETE', pathOf(key))).status, 200);
    t.deepEqual(await keys.list('\u0001'), ['\u0001\0a', '\u0001\0{']);
  },
);
