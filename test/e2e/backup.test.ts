import { execFile } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { ServerConnection } from '../../src/client/connection/server-connection.ts';
import { encodeCommand } from '../../src/machines/runtime/command.ts';
import { decodeResult } from '../../src/machines/runtime/result.ts';
import { nodeFileSystem } from '../../src/storage/fs/file-system.ts';
import { readBackup } from '../../src/storage/snapshot/backup-file.ts';
import type { AckEntriesReply__Output as AckReply } from '../../src/transport/generated/gossipraft/AckEntriesReply.ts';
import { append, transactCommand, txn } from '../fixtures/commands.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { Writers } from '../fixtures/writers.ts';

const run = promisify(execFile);

type Outcome = { readonly code: number; readonly output: string };

async function cli(cluster: TestCluster, ...args: readonly string[]): Promise<Outcome> {
  const config = join(cluster.folder, 'client.json');
  return run(process.execPath, ['dist/main.js', ...args, '--config', config]).then(
    ({ stdout }) => ({ code: 0, output: stdout }),
    ({ code, stderr }: { code: number; stderr: string }) => ({ code, output: stderr }),
  );
}

test.serial('a backup restores keys and journal entries into a new cluster', async t => {
  // Force log compaction, so that some entries come from the archive.
  const limits = { snapshotIntervalBytes: 20_000, tailMaxBytes: 5000 };
  const cluster = await TestCluster.start(t, { limits });
  const writers = new Writers(cluster);
  await cluster.send('PUT', '/v1/kv/greeting', 'hello', { 'content-type': 'text/x-mine' });
  await until('enough entries', () => writers.ackedCount > 500);
  await writers.stop();
  const file = join(cluster.folder, 'cluster.backup');
  const backupResult = await cli(cluster, 'backup', file);
  t.is(backupResult.code, 0, backupResult.output);
  t.regex(backupResult.output, /1 keys and \d+ entries, as of log entry \d+/);
  t.regex((await cli(cluster, 'backup', file)).output, /already exists; choose another file/);
  const entries = await cluster.entries();

  const newCluster = await TestCluster.create(t, { limits });
  const restoreResult = await cli(newCluster, 'restore', file);
  t.is(restoreResult.code, 0, restoreResult.output);
  t.regex(restoreResult.output, /restored n0, n1, n2 in .*: 1 keys and \d+ entries/);
  for (const id of newCluster.ids) newCluster.startServer(id);
  newCluster.startGateway();
  await newCluster.waitForHealth('GREEN');
  for (const id of newCluster.ids) t.deepEqual(await newCluster.entries(id), entries, id);
  const greeting = await newCluster.send('GET', '/v1/kv/greeting');
  t.is(greeting.body, 'hello');
  t.is(greeting.headers.get('content-type'), 'text/x-mine');
  const nextPut = await newCluster.put([{ after: 'the restore' }]);
  t.true((nextPut.body['first'] as number) > 1e15);

  const retryResult = await cli(newCluster, 'restore', file);
  t.is(retryResult.code, 1);
  t.regex(retryResult.output, /already contains server data .* may be in use; stop .* aside/);
});

test.serial('a restored cluster never reuses revisions, fencing tokens or session IDs', async t => {
  const cluster = await TestCluster.start(t);
  const first = await lock(cluster, 'door');
  const { body } = await cluster.send('PUT', '/v1/kv/a', '1');
  const { revision: writtenRevision } = JSON.parse(body) as { readonly revision: number };
  const session = await openSession(cluster);
  const file = join(cluster.folder, 'cluster.backup');
  t.is((await cli(cluster, 'backup', file)).code, 0);
  // The old cluster keeps running and issues tokens and revisions that are not in the backup.
  const laterToken = await lock(cluster, 'gate');
  await cluster.send('PUT', '/v1/kv/a', '2');
  const before = await cluster.view();

  const newCluster = await TestCluster.create(t);
  t.is((await cli(newCluster, 'restore', file)).code, 0);
  for (const id of newCluster.ids) newCluster.startServer(id);
  newCluster.startGateway();
  const view = await newCluster.waitForHealth('GREEN');
  t.truthy(view.cluster_id);
  t.not(view.cluster_id, before.cluster_id);

  const token = await lock(newCluster, 'gate');
  t.true(token > 1e12 && token > laterToken, `${first}, ${laterToken}, ${token}`);
  t.is((await newCluster.send('GET', '/v1/kv/a')).body, '1');
  t.is((await newCluster.get(`/v1/kv/a?revision=${laterToken}`)).status, 410);
  for (const from of [writtenRevision, laterToken + 1]) {
    const watch = await newCluster.send('GET', `/v1/watch?prefix=a&from=${from}`);
    t.regex(watch.body, /event:end[\s\S]*"code":"forgotten"/);
  }
  t.is(await putResultType(newCluster, session), 'sessionExpired');
  t.true((await openSession(newCluster)) > 1e12);
  // A restored lock is held until its TTL expires, and its fencing token stays valid.
  const lockHeaders = { 'x-lock': 'door', 'x-fencing-token': String(first) };
  t.is((await newCluster.send('PUT', '/v1/kv/guarded', 'x', lockHeaders)).status, 201);

  // The same backup again, restored on each host separately.
  const newSession = await openSession(newCluster);
  for (const old of [cluster, newCluster]) await old.kill(...old.ids);
  const third = await TestCluster.create(t);
  for (const id of third.ids) {
    t.is((await cli(third, 'restore', file, '--server', id)).code, 0);
    third.startServer(id);
  }
  third.startGateway();
  await third.waitForHealth('GREEN');
  t.true((await lock(third, 'gate')) > token);
  t.true((await openSession(third)) > newSession);
  t.is(await putResultType(third, newSession), 'sessionExpired');
});

async function lock(cluster: TestCluster, name: string): Promise<number> {
  const body = JSON.stringify({ holder: 'me', ttl: 600 });
  const response = await cluster.send('POST', `/v1/locks/${name}/acquire`, body);
  return (JSON.parse(response.body) as { token: number }).token;
}

async function withLeader<T>(
  cluster: TestCluster,
  run: (connection: ServerConnection) => Promise<T>,
): Promise<T> {
  const address = cluster.addressOf(await cluster.leader());
  const identity = { clusterId: '', clusterName: 'gossip-raft' };
  const connection = new ServerConnection(address, () => identity);
  return run(connection).finally(() => connection.close());
}

const openSession = (cluster: TestCluster): Promise<number> =>
  withLeader(cluster, async connection => {
    const { sessionId } = await connection.openSession('nonce', 5000);
    return sessionId ?? 0;
  });

/** Sends a put in the given session and returns the type of its result. */
const putResultType = (cluster: TestCluster, session: number): Promise<string | undefined> =>
  withLeader(cluster, async connection => {
    const acks = connection.openAcks(session);
    const kind = new Promise<string | undefined>((resolve, reject) => {
      acks.on('error', reject);
      acks.on('data', (reply: AckReply) => {
        for (const { result } of reply.acks) resolve(decodeResult(result).type);
      });
    });
    const puts = connection.openPuts();
    puts.on('error', () => undefined);
    const command = encodeCommand(
      transactCommand({ session, sequence: 1 }, txn(append('b', 1, '[{}]'))),
    );
    const identity = { clusterId: '', clusterName: 'gossip-raft' };
    puts.write({ ...identity, requestId: 1, commands: [Buffer.from(command)] });
    const found = await kind;
    acks.cancel();
    puts.cancel();
    return found;
  });

test.serial(
  'the restore command accepts a backup in file format version 1 and one that contains no data',
  async t => {
    const newCluster = await TestCluster.create(t);
    const restoreResult = await cli(newCluster, 'restore', 'test/fixtures/format-1.backup');
    t.is(restoreResult.code, 0, restoreResult.output);
    for (const id of newCluster.ids) newCluster.startServer(id);
    newCluster.startGateway();
    await newCluster.waitForHealth('GREEN');
    const objects = [{ a: 1 }, { a: 2 }, { a: 3 }, { a: 4 }, { a: 5 }, { a: 'ä€😀' }];
    for (const id of newCluster.ids) {
      t.deepEqual(
        (await newCluster.entries(id)).map(({ data }) => data),
        objects,
      );
    }
    const { body, headers } = await newCluster.send('GET', '/v1/kv/greeting');
    t.deepEqual([body, headers.get('content-type')], ['hello again', 'text/x-mine']);
    t.is((await newCluster.send('GET', '/v1/kv?keys_only=true')).body.match(/"key"/g)?.length, 4);
    const retryResult = await newCluster.put([{ a: 1 }, { a: 2 }], { 'idempotency-key': 'one' });
    t.deepEqual([retryResult.body['first'], retryResult.body['last']], [1, 2]);

    const emptyCluster = await TestCluster.start(t, { count: 1 });
    const file = join(emptyCluster.folder, 'empty.backup');
    t.is((await cli(emptyCluster, 'backup', file)).code, 0);
    const target = await TestCluster.create(t);
    const { code, output } = await cli(target, 'restore', file);
    t.is(code, 0);
    t.regex(output, /data in the new cluster: none\nthe last journal number is 0;/);
  },
);

test.serial(
  'a backup taken during writes and log compaction contains every acknowledged entry, even with a 7 MiB value in the key history',
  async t => {
    const limits = { snapshotIntervalBytes: 20_000, tailMaxBytes: 5000 };
    // On a busy machine, snapshotting this value takes longer than the fast election timeout.
    const cluster = await TestCluster.start(t, { limits, timing: 'default' });
    // As JSON this value is 42 MiB, too large for one message. It stays in the history after
    // deletion.
    const value = Buffer.alloc(7 * 1024 * 1024, 1);
    t.is((await cluster.send('PUT', '/v1/kv/large', value)).status, 201);
    t.is((await cluster.send('DELETE', '/v1/kv/large')).status, 200);
    const writers = new Writers(cluster);
    await until('enough entries', () => writers.ackedCount > 300);
    const files: string[] = [];
    for (const name of ['one', 'two', 'three']) {
      const before = writers.ackedCount;
      const file = join(cluster.folder, name);
      const { code, output } = await cli(cluster, 'backup', file);
      t.is(code, 0, output);
      const entries = Number(/0 keys and (\d+) entries/.exec(output)?.[1]);
      t.true(entries >= before, output);
      files.push(file);
      await until('more entries', () => writers.ackedCount > before + 100);
    }
    await writers.stop();
    const entries = await cluster.entries();
    for (const file of files) {
      const found: string[] = [];
      for await (const part of readBackup(nodeFileSystem, file)) {
        if (part.type === 'batch') found.push(...parseObjects(part.batch.data));
      }
      const expected = entries.slice(0, found.length).map(({ data }) => JSON.stringify(data));
      t.deepEqual(found, expected);
    }
    t.deepEqual(
      readdirSync(cluster.folder).filter(name => name.endsWith('.part')),
      [],
    );
  },
);

const parseObjects = (data: Uint8Array): string[] =>
  (JSON.parse(Buffer.from(data).toString()) as unknown[]).map(object => JSON.stringify(object));

test.serial('restore rejects a corrupt backup and creates no data directory', async t => {
  const cluster = await TestCluster.start(t);
  await cluster.put(Array.from({ length: 100 }, (_, number) => ({ number })));
  const file = join(cluster.folder, 'cluster.backup');
  t.is((await cli(cluster, 'backup', file)).code, 0);
  const intact = readFileSync(file);
  const newCluster = await TestCluster.create(t);
  const broken = join(newCluster.folder, 'broken.backup');
  for (const [change, text] of [
    [(bytes: Buffer) => bytes.subarray(0, bytes.length - 20), /is (truncated|corrupt)/],
    [(bytes: Buffer) => bytes.fill((bytes[400] ?? 0) ^ 1, 400, 401), /is (truncated|corrupt)/],
    [() => Buffer.from('something else'), /is not a backup/],
  ] as const) {
    writeFileSync(broken, change(Buffer.from(intact)));
    const { code, output } = await cli(newCluster, 'restore', broken);
    t.is(code, 1);
    t.regex(output, text);
    const data = join(newCluster.folder, 'data');
    t.deepEqual(existsSync(data) ? readdirSync(data) : [], []);
  }
  t.regex((await cli(newCluster, 'restore', 'nowhere')).output, /backup file .* does not exist/);
});

test.serial('restore does not count a lock among the keys', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  await cluster.send('PUT', '/v1/kv/greeting', 'hello');
  await cluster.send(
    'POST',
    '/v1/txn',
    '{"then":[{"op":"acquire","lock":"door","holder":"a","ttl":3600}]}',
  );
  const file = join(cluster.folder, 'cluster.backup');
  await cli(cluster, 'backup', file);
  const { output } = await cli(await TestCluster.create(t, { count: 1 }), 'restore', file);
  t.regex(output, /: 1 keys and .*keys: 1, locks: 1/s);
});
