import { existsSync, mkdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { createCliRunner } from '../fixtures/cli-runner.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

test("revoked tokens, removed users and the replaced admin token stay out after a restore, by a follower's record", async t => {
  const cluster = await TestCluster.start(t, { security: 'require', count: 2 });
  const cli = createCliRunner(() => cluster);
  const { directory, tokenFile, adminToken } = cluster.security;
  const run = async (command: string, ...args: string[]): Promise<string> => {
    const { code, text } = await cli.run(command, ...args);
    t.is(code, 0, text);
    return text;
  };
  const post = async (path: string, body: object) =>
    JSON.parse((await cluster.send('POST', `/v1/auth/${path}`, JSON.stringify(body))).body);
  const addUser = async (name: string, role = 'reader'): Promise<{ id: string; token: string }> => {
    await post('users', { name, roles: [role] });
    return await post('tokens', { user: name });
  };
  const as = (token: string) => ({ authorization: `Bearer ${token}` });
  const read = async (token: string): Promise<number> =>
    (await cluster.send('GET', '/v1/kv/secret', undefined, as(token))).status;

  await cluster.send('PUT', '/v1/kv/secret', 'payroll');
  const [kept, leaked, former] = [
    await addUser('kept'),
    await addUser('shop'),
    await addUser('former'),
  ];
  const backup = join(cluster.folder, 'night.backup');
  await run('backup', backup, '--token-file', tokenFile);
  const newAdmin = as((await addUser('root', 'admin')).token);
  const adminId = adminToken.split('_')[1];
  for (const path of [`tokens/${leaked.id}`, 'users/former', `tokens/${adminId}`])
    await cluster.send('DELETE', `/v1/auth/${path}`, undefined, newAdmin);
  const record = join(directory, 'revoked-access.jsonl');
  await until(
    'the record',
    () => existsSync(record) && readFileSync(record, 'utf8').includes(`token ${adminId}`),
  );

  await cluster.kill('n0', 'n1');
  rmSync(join(cluster.folder, 'data'), { recursive: true });
  t.regex(await run('restore', backup), /repeats before it serves: 5/);
  // n0 bootstraps the cluster and leads it. Only n1 reads the folder to which the record moves.
  const outputRoot = join(cluster.directoryOf('n1'), 'gossip-raft-output');
  mkdirSync(outputRoot);
  renameSync(record, join(outputRoot, 'revoked-access.jsonl'));
  for (const id of cluster.ids) cluster.startServer(id);
  const ended = [leaked.token, former.token, adminToken];
  await until('a valid token to work', async () => {
    const [status, ...others] = await Promise.all([kept.token, ...ended].map(read));
    t.false(others.includes(200));
    return status === 200;
  });
  t.deepEqual(await Promise.all(ended.map(read)), [401, 401, 401]);
  const recovered = join(cluster.folder, 'new.token');
  await run('token', 'recover', 'n0', '--out', recovered);
  t.notRegex(await run('user', 'list', '--token-file', recovered), /former|restore/);
});

test('an earlier point of a continuous backup keeps later revocations on a fresh machine', async t => {
  const cluster = await TestCluster.start(t, { security: 'require', count: 1 });
  const cli = createCliRunner(() => cluster);
  const { directory, tokenFile } = cluster.security;
  const run = async (command: string, ...args: string[]): Promise<string> => {
    const { code, text } = await cli.run(command, ...args);
    t.is(code, 0, text);
    return text;
  };
  const send = async (method: string, path: string, body?: object) =>
    JSON.parse((await cluster.send(method, `/v1/${path}`, JSON.stringify(body))).body);
  const leaked = await send('POST', 'auth/tokens', { user: 'admin' });
  const [target, file] = [join(cluster.folder, 'backups/'), join(cluster.folder, 'point.backup')];
  await run('backup', target, '--token-file', tokenFile);
  const index = /log entries \d+ to (\d+)/.exec(await run('restore', target, '--dry-run'))?.[1];
  await cluster.send('DELETE', `/v1/auth/tokens/${leaked.id}`);
  await send('POST', 'auth/certificates/revoke', { certificate: '0abc', force: true });
  await run('backup', target, '--token-file', tokenFile);
  await run('restore', target, '--index', `${index}`, '--out', file);

  await cluster.kill('n0');
  for (const name of ['revoked.jsonl', 'revoked-access.jsonl'])
    rmSync(join(directory, name), { force: true });
  rmSync(join(cluster.folder, 'data'), { recursive: true });
  const output = await run('restore', file);
  t.regex(output, /repeats before it serves: 1/);
  t.regex(output, /users and grants revoked after \S+ are valid again.*revoked-access\.jsonl/);
  t.regex(output, /certificates revoked after \S+ are valid again.*revoked\.jsonl/);
  cluster.startServer('n0');
  await until('the admin token to work', async () => {
    return (await cluster.send('GET', '/v1/auth/users')).status === 200;
  });
  const headers = { authorization: `Bearer ${leaked.token}` };
  t.is((await cluster.send('GET', '/v1/auth/users', undefined, headers)).status, 401);
  t.like((await send('GET', 'auth/certificates')).revoked, [{ serial: '0abc' }]);
});
