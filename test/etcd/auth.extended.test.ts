import anyTest from 'ava';
import { createCliRunner } from '../fixtures/cli-runner.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { addUser, connectWith, logIn, passwordOf } from './auth-cases.ts';
import { outcome } from './etcd-client.ts';
import { EtcdServers } from './etcd-servers.ts';

const test = anyTest.serial;
const scope = new TeardownScope();
const loginFailed = /^3 etcdserver: authentication failed/;
const invalidToken = '16 etcdserver: invalid auth token';
let servers: EtcdServers;

anyTest.before(async () => {
  servers = await EtcdServers.start(scope, { count: 3, timing: 'default', security: 'require' });
  servers.cluster.startGateway();
});
anyTest.after.always(() => scope.end());

async function runCommand(line: string): Promise<string> {
  const { cluster } = servers;
  const [command = '', ...words] = [...line.split(' '), '--token-file', cluster.security.tokenFile];
  const { code, text } = await createCliRunner(() => cluster).run(command, ...words);
  if (code !== 0) throw new Error(`"${line}" exited with ${code}: ${text}`);
  return text;
}

test('AuthStatus reports the mode require, which AuthDisable cannot change', async t => {
  const { client } = servers;
  await client.call('Auth/AuthEnable');
  t.regex(await outcome(client.call('Auth/AuthDisable')), /^9 .*mode is "require"/);
  t.true((await client.call('Auth/AuthStatus')).enabled);
});

test('every member accepts a new password at once, and returns the same token', async t => {
  await addUser(servers, 'ann');
  const logins = [2, 1, 0].map(index =>
    logIn(connectWith(servers, undefined, index), 'ann', passwordOf('ann')),
  );
  t.is(new Set(await Promise.all(logins)).size, 1);
});

test('the CLI lists the user, role and password, and revokes the password', async t => {
  await addUser(servers, 'bob');
  const bob = connectWith(servers, await logIn(connectWith(servers), 'bob', passwordOf('bob')));
  t.regex(await runCommand('user list'), /^bob\tbob\t/m);
  t.regex(await runCommand('role list'), /^bob\tcustom\tkeys:read:bob\/ keys:write:bob\/$/m);
  t.regex(await runCommand('audit'), /user admin .*SET_PASSWORD \w+ bob/);
  const [, id] = /^(\w+)\tbob\t\S+\tvalid\tpassword/.exec(await runCommand('token list bob')) ?? [];
  await runCommand(`token revoke ${id}`);
  t.is(await outcome(bob.get('bob/a')), invalidToken);
  t.regex(await outcome(logIn(bob, 'bob', passwordOf('bob'))), loginFailed);
});

test('the HTTP API lists the password, and revokes a grant, the password and the user', async t => {
  const { cluster, client } = servers;
  await cluster.waitForHealth('GREEN');
  await addUser(servers, 'cat');
  const cat = connectWith(servers, await logIn(connectWith(servers), 'cat', passwordOf('cat')));
  await cluster.send('PATCH', '/v1/auth/roles/cat', '{"remove":["keys:read:cat/"]}');
  t.is((await cat.call('Auth/RoleGet', { role: 'cat' })).perm[0].permType, 'WRITE');
  const { body } = await cluster.get<{ tokens: { id: string }[] }>('/v1/auth/tokens?user=cat');
  t.like(body.tokens, [{ label: 'password', revoked_at: null }]);
  await cluster.send('DELETE', `/v1/auth/tokens/${body.tokens[0]?.id}`);
  t.is(await outcome(cat.put('cat/a')), invalidToken);
  await client.call('Auth/UserChangePassword', { name: 'cat', password: 'new' });
  await cluster.send('DELETE', '/v1/auth/users/cat');
  t.regex(await outcome(logIn(cat, 'cat', 'new')), loginFailed);
});

test('a custom role named root keeps its own grants instead of standing for admin', async t => {
  await runCommand('role put root keys:read:public/');
  await servers.client.call('Auth/UserGrantRole', { user: 'ann', role: 'root' });
  t.regex(await runCommand('user list'), /^ann\tann root\t/m);
  t.deepEqual((await servers.client.call('Auth/UserGet', { name: 'admin' })).roles, ['admin']);
});
