import { execFile, spawn } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { gunzipSync } from 'node:zlib';
import test from 'ava';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { connect } from '../../../src/sdk/client.ts';
import { readCodeBlocks } from '../../docs/pages.ts';
import { startBackup } from '../../fixtures/backup-process.ts';
import { allowOnly, createCliRunner, runCli } from '../../fixtures/cli-runner.ts';
import { txn } from '../../fixtures/commands.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';

test.serial(
  'a restore undoes a deletion, and the running backups follow the new cluster',
  async t => {
    const cluster = await TestCluster.start(t, { count: 1 });
    const { run } = createCliRunner(() => cluster);
    const target = join(cluster.folder, 'target/');
    const fill = (name: string) =>
      Promise.all(
        Array.from({ length: 100 }, (_, number) =>
          cluster.send('PUT', `/v1/kv/orders/${name}${number}`, 'x'),
        ),
      );
    await fill('old');
    await cluster.put([{ n: 1 }, { n: 2 }]);
    t.like(await run('backup', target), { code: 0 });
    await fill('new');
    await cluster.put([{ n: 3 }], {}, '/put_all?stream=s');
    const backup = startBackup([target, '--follow', '--url', cluster.url], allowOnly(cluster.url));
    t.teardown(() => void backup.stop('SIGKILL'));
    const direct = startBackup([
      target,
      '--follow',
      '--config',
      join(cluster.folder, 'client.json'),
    ]);
    t.teardown(() => void direct.stop('SIGKILL'));
    for (const writer of [backup, direct]) await writer.waitFor(/following/);
    t.like(await run('trim', '--before', '2'), { code: 0 });
    const entries = await cluster.entries(undefined, 2);
    const at = new Date().toISOString();
    // Like the trim, this deletes the server's whole log.
    t.like(await run('snapshot'), { code: 0 });
    await cluster.send('DELETE', '/v1/kv?prefix=orders/');
    const restoresAt = async () =>
      (await run('restore', target, '--at', at, '--out', join(cluster.folder, 'file'))).code === 0;
    await until('the upload', restoresAt);

    await cluster.kill('n0', 'client');
    cluster.wipe('n0');
    t.like(await run('restore', target, '--at', at), { code: 0 });
    cluster.startServer('n0');
    cluster.startGateway();
    await cluster.leader();
    t.like((await cluster.get('/v1/kv?prefix=orders/&count_only=true')).body, { count: 200 });
    t.deepEqual(await cluster.entries(undefined, 2), entries);

    const { cluster_id: id } = await cluster.view();
    for (const writer of [backup, direct]) await writer.waitFor(new RegExp(`following .*${id}`));
    t.is(await direct.stop(), 0);
    await cluster.put([{ n: 4 }]);
    t.is(await backup.stop(), 0);
    t.notRegex(backup.output(), /gap/);
    t.regex((await run('backup', `${target}${id}/`)).text, /folder of one cluster/);
    const flags = ['--data-dir', join(cluster.folder, 'second')];
    t.regex((await run('restore', target, ...flags)).text, /holds 2 clusters/);
    t.regex(
      (await run('restore', `${target}${id}/`, ...flags)).text,
      /200 keys and 3 entries.*start the servers with --data-dir \S+second/s,
    );
    t.like(await run('restore', target, '--dry-run'), { code: 0 });
  },
);

test.serial("cluster:backup suffices, and the target gets no invitation's key", async t => {
  const cluster = await TestCluster.start(t, { security: 'require' });
  const { folder, url } = cluster;
  const { ca, adminToken } = cluster.security;
  writeFileSync(join(folder, 'ca'), ca);
  const env = { GOSSIP_RAFT_TOKEN: adminToken, GOSSIP_RAFT_CONFIG: 'client.json' };
  const run = async (line: string, code = 0): Promise<string> => {
    const result = await runCli(line.split(' '), { cwd: folder, env });
    t.is(result.code, code, result.stderr);
    return result.stdout + result.stderr;
  };
  const client = connect({ config: join(folder, 'client.json'), token: adminToken });
  t.teardown(() => client.close());
  const backUp = `backup target/ --url ${url} --ca ca --token-file token`;
  const anonymous = await runCli(['status', '--config', 'client.json'], { cwd: folder });
  t.regex(anonymous.stderr, /requires a token; pass --token-file/);
  await run('role put backup cluster:monitor');
  await run('user add backup backup');
  await run('token create backup --out token');
  t.regex(await run(`${backUp} --follow`, 1), /cluster:backup/);
  await run('role put backup cluster:backup');
  // The first invitation is in the base, and the second in the log.
  for (const name of ['n8', 'n9']) {
    const sealed = encodeUtf8('SEALED');
    await client.transact(
      txn({ op: 'auth.invite', name, proofHash: `proof-${name}`, sealed, ttlMs: 600_000 }),
      { timeoutMs: 30_000 },
    );
    await run(backUp);
  }
  const stored = readdirSync(join(folder, 'target'), { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('.gz'))
    .map(name => gunzipSync(readFileSync(join(folder, 'target', name))))
    .join();
  t.deepEqual(
    ['proof-n8', 'proof-n9', 'SEALED'].map(text => stored.includes(text)),
    [true, true, false],
  );
  await run('restore target/ --dry-run');
  for (const name of ['n8', 'n9'])
    await client.transact(txn({ op: 'auth.removeInvitation', name }), { timeoutMs: 30_000 });
  await until('a state hash after the invitations', async () => {
    await run(backUp);
    return /state hash equals/.test(await run(`restore target/ --out ${Date.now()}`));
  });
  t.regex(await run(`${backUp} --keep 1s`), /storing a base/);
});

test.serial("the manual's steps put deleted keys back into the live cluster", async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const { folder: cwd, url } = cluster;
  const [rpcPort, httpPort] = await freePorts(2);
  const backUp = async () =>
    t.like(await runCli(['backup', 'backups/', '--url', url], { cwd }), { code: 0 });
  await backUp();
  for (const key of ['a', 'b']) await cluster.send('PUT', `/v1/kv/orders/${key}`, 'old');
  await backUp();
  const at = new Date().toISOString();
  await backUp();
  await cluster.send('DELETE', '/v1/kv?prefix=orders/');
  await cluster.send('PUT', '/v1/kv/orders/b', 'new');
  await backUp();
  const [configuration = '', commands = '', program = ''] = readCodeBlocks(
    'docs/operations/continuous-backup.md',
    'Undo a deletion',
  ).map(block =>
    block
      .replace(/\b7151/, `${rpcPort}`)
      .replace(/\b8100/, `${httpPort}`)
      .replace('http://127.0.0.1:8000', url)
      .replace(/2027\S+/, at),
  );
  writeFileSync(join(cwd, 'copy.json'), configuration);
  const [restore = [], serve = []] = commands.split('\n').map(line => line.split(' ').slice(1));
  t.like(await runCli(restore, { cwd }), { code: 0 });
  const copy = spawn(process.execPath, [resolve('dist/main.js'), ...serve], {
    cwd,
    stdio: 'ignore',
  });
  t.teardown(() => void copy.kill('SIGKILL'));
  await until('the copy', () =>
    fetch(`http://127.0.0.1:${httpPort}/readyz`).then(
      ({ ok }) => ok,
      () => false,
    ),
  );
  await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program]);
  t.is((await cluster.send('GET', '/v1/kv/orders/a')).body, 'old');
  t.is((await cluster.send('GET', '/v1/kv/orders/b')).body, 'new');
});

test.serial("the manual's steps return the cluster to an earlier time", async t => {
  const cluster = await TestCluster.start(t);
  const { folder: cwd, url } = cluster;
  const backup = startBackup([join(cwd, 'backups/'), '--follow', '--url', url]);
  t.teardown(() => void backup.stop('SIGKILL'));
  await backup.waitFor(/following/);
  await cluster.put([{ kept: true }]);
  const entries = await cluster.entries();
  const at = new Date().toISOString();
  await until('a later time', () => Date.now() > Date.parse(at) + 1000);
  await cluster.put([{ kept: false }]);
  const [writePoint = '', restore = ''] = readCodeBlocks(
    'docs/operations/continuous-backup.md',
    'Return the cluster to an earlier time',
  );
  const runBlock = (block: string) => {
    const script = block.replace(/2027\S+/, at).replaceAll('gossip-raft', '"$0" "$1"');
    const env = { ...process.env, GOSSIP_RAFT_CONFIG: 'n0.json' };
    const args = ['-ec', script, process.execPath, resolve('dist/main.js')];
    return promisify(execFile)('sh', args, { cwd, env });
  };
  await until('the upload', () => runBlock(writePoint).then(Boolean, () => false));
  await cluster.kill(...cluster.ids);
  await runBlock(restore);
  for (const id of cluster.ids) cluster.startServer(id);
  await cluster.waitForHealth('GREEN');
  t.deepEqual(await cluster.entries(), entries);
  await backup.waitFor(new RegExp(`following .*${(await cluster.view()).cluster_id}`));
});

test.serial(
  'a user finds a deletion, and restores the point before it from a damaged target',
  async t => {
    const cluster = await TestCluster.start(t, { count: 1 });
    const { run } = createCliRunner(() => cluster);
    const target = join(cluster.folder, 'target/');
    const succeed = async (...args: Parameters<typeof run>): Promise<string> => {
      const { code, text } = await run(...args);
      t.is(code, 0, text);
      return text;
    };
    for (const n of [1, 2, 3]) {
      await cluster.put([{ n }], {}, '/put_all?stream=s');
      await cluster.put([{ n }], {}, `/put_all?stream=only${n}`);
      await succeed('snapshot');
      await succeed('backup', target);
    }
    await cluster.send('PUT', '/v1/kv/orders/1', 'x');
    await cluster.send('DELETE', '/v1/kv?prefix=orders/');
    t.notRegex(await succeed('backup', target), /gap/);
    const names = readdirSync(target, { recursive: true, encoding: 'utf8' });
    writeFileSync(target + names.find(name => /journal-0+3-4/.test(name)), 'damaged');
    await cluster.kill('n0', 'client');
    cluster.wipe('n0');

    const listing = await succeed('restore', target, '--list', '--since', '1h');
    t.log(listing);
    const index = `${Number(/^(\d+)\t\S+Z\tDEL.*orders/m.exec(listing)?.[1]) - 1}`;
    t.regex(
      await succeed('restore', target, '--list', '--json'),
      /^{"index":\d+,"time":"\S+Z","operation":"SET orders\/1 x/m,
    );
    t.like(await run('restore', target, '--index', index), { code: 1 });
    const verification = await run('restore', target, '--dry-run');
    t.is(verification.code, 1);
    t.regex(verification.text, /keep the bases.*--allow-journal-loss/s);
    for (const output of [['--out', join(cluster.folder, 'point.backup')], []]) {
      const flags = ['--index', index, '--allow-journal-loss', '--json', ...output];
      const text = await succeed('restore', target, ...flags);
      t.regex(text, /lacks journal entries 3 to 4.*journal repair.*declare-lost/);
      t.regex(text, /"lost_entries":\[{"first_seq":3,"last_seq":4}]/);
    }
    cluster.startServer('n0');
    cluster.startGateway();
    await cluster.leader();
    t.is((await cluster.send('GET', '/v1/kv/orders/1')).body, 'x');
    t.like(await run('log', '--stream', 's'), { code: 1 });
    await succeed('journal', 'declare-lost', '3', '4', '--yes');
    const remaining = await succeed('log', '--stream', 's', '--allow-truncated');
    t.regex(remaining, /^1\t{"n":1}\n5\t{"n":3}$/m);
    for (const n of [4, 5]) {
      t.notRegex(await succeed('backup', target), /gap/);
      await cluster.put([{ n }]);
    }
  },
);

test('wrong arguments are refused with the correction', async t => {
  const failures = {
    'backup file --follow': /--follow needs .* final slash/,
    'backup src': /pass src\/ for/,
    'restore absent/ --out folder/': /needs a file name/,
    'backup gs://bucket/': /cannot start with gs:/,
    'backup absent/ --keep 7': /Add the unit/,
    'backup absent/ --follow --max-age 5s': /at least 15s/,
    'restore file --at 1h': /--at needs .* final slash/,
    'restore absent/ --at yesterday': /expected a duration/,
    'restore absent/ --at 1h --index 1': /cannot be used with/,
    'restore absent/ --time 1h': /unknown option '--time'.*--help/,
    'restore file --list': /--list needs .* final slash/,
    'restore file --allow-journal-loss': /loss needs .* final slash/,
    'restore absent/ --since 1h': /need --list/,
    'restore absent/ --list --since 1h --until 2h': /must be earlier/,
    'restore absent/ --list --at 1h': /cannot be used with/,
    'restore absent/ --dry-run': /holds no backup/,
  };
  for (const [line, message] of Object.entries(failures)) {
    const { code, stderr } = await runCli(line.split(' '));
    t.is(code, 1);
    t.regex(stderr, message);
  }
});
