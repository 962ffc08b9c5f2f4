import assert from 'node:assert/strict';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { createToken } from '../../src/security/token.ts';
import { fetchWithCa } from '../fixtures/test-security.ts';
import { type EtcdClient, outcome } from './etcd-client.ts';
import type { EtcdCase, EtcdServers } from './etcd-servers.ts';

/** In this mode, callers without credentials may use keys, and plaintext connections work. */
export const authOptions = { count: 1, security: 'accept' } as const;

const denied = '7 etcdserver: permission denied';
const invalidToken = '16 etcdserver: invalid auth token';
const loginFailed = '3 etcdserver: authentication failed, invalid user ID or password';

export const connectWith = (servers: EtcdServers, token?: string, index = 0): EtcdClient =>
  servers.connect(index, { ca: servers.cluster.security.ca, metadata: token ? { token } : {} });

export const logIn = async (client: EtcdClient, name: string, password: string): Promise<string> =>
  (await client.call('Auth/Authenticate', { name, password })).token;

const prefixRange = (name: string) => ({ key: `${name}/`, range_end: `${name}0` });
const allKeys = { key: '\0', range_end: '\0' };
export const passwordOf = (name: string): string => `correct horse of ${name}`;

/** Adds a user with a password and a role of its name for the keys under `NAME/`. */
export async function addUser({ client }: EtcdServers, name: string): Promise<void> {
  await client.call('Auth/UserAdd', { name, password: passwordOf(name) });
  await client.call('Auth/RoleAdd', { name });
  const perm = { permType: 'READWRITE', ...prefixRange(name) };
  await client.call('Auth/RoleGrantPermission', { name, perm });
  await client.call('Auth/UserGrantRole', { user: name, role: name });
}

async function addAndLogIn(servers: EtcdServers, name: string): Promise<EtcdClient> {
  await addUser(servers, name);
  return connectWith(servers, await logIn(connectWith(servers), name, passwordOf(name)));
}

const grant = (perm: object, name = 'eve') => ['RoleGrantPermission', { name, perm }] as const;
const invalid = (problem: string) => `3 etcdserver: invalid auth management: ${problem}`;
const notPrefix = invalid('a permission must cover a prefix');
const longName = 'n'.repeat(65);

/** Requests of an admin, with the start of their errors. The user and the role `eve` exist. */
const refusals: readonly (readonly [string, object, string])[] = [
  ['UserAdd', { name: 'eve', password: 'p' }, '9 etcdserver: user name already exists'],
  ['UserAdd', { password: 'p' }, '3 etcdserver: user name is empty'],
  ['UserAdd', { name: longName, password: 'p' }, invalid('a name consists of')],
  ['UserAdd', { name: 'new' }, invalid('a password has 1 to 512 bytes, not 0')],
  ['UserAdd', { name: 'new', password: 'é'.repeat(257) }, invalid('a password has 1 to 512')],
  ['UserAdd', { name: 'new', password: createToken().token }, invalid('a password cannot')],
  ['UserAdd', { name: 'new', password: 'p', options: { no_password: true } }, invalid('')],
  ['UserGet', { name: 'new' }, '9 etcdserver: user name not found'],
  ['UserDelete', { name: longName }, '9 etcdserver: user name not found'],
  ['UserDelete', { name: 'admin' }, invalid('this would leave no admin')],
  ['UserChangePassword', { name: 'new', password: 'p' }, '9 etcdserver: user name not found'],
  ['UserGrantRole', { user: 'eve', role: 'new' }, '9 etcdserver: role name not found'],
  ['UserRevokeRole', { name: 'eve', role: 'root' }, '9 etcdserver: role is not granted to the'],
  ['UserRevokeRole', { name: 'admin', role: 'root' }, invalid('this would leave no admin')],
  ['RoleAdd', { name: 'eve' }, '9 etcdserver: role name already exists'],
  ['RoleAdd', { name: 'reader' }, '9 etcdserver: role name already exists'],
  ['RoleAdd', {}, '3 etcdserver: role name is empty'],
  ['RoleGet', { role: 'new' }, '9 etcdserver: role name not found'],
  ['RoleDelete', { role: 'new' }, '9 etcdserver: role name not found'],
  ['RoleDelete', { role: 'root' }, invalid('the built-in role')],
  ['RoleGrantPermission', { name: 'eve' }, '3 etcdserver: permission not given'],
  [...grant(allKeys, 'new'), '9 etcdserver: role name not found'],
  [...grant({ ...allKeys, permType: 3 }), invalid('the permission type 3')],
  [...grant({}), notPrefix],
  [...grant({ key: 'a' }), notPrefix],
  [...grant({ key: 'a', range_end: 'c' }), notPrefix],
  [...grant({ key: 'a', range_end: '\0' }), notPrefix],
  [...grant({ key: '\0lock', range_end: '\0locl' }), invalid('names that start with byte 0')],
  [...grant({ key: 'a\xc3', range_end: 'a\xc4' }), invalid('the prefix is not valid UTF-8')],
  [...grant(prefixRange('k'.repeat(256))), invalid('the prefix is longer than 256')],
  ['RoleRevokePermission', { role: 'eve', key: 'eve/' }, '9 etcdserver: permission is not'],
  ['RoleRevokePermission', { role: 'eve', ...allKeys }, '9 etcdserver: permission is not'],
  ['AuthEnable', {}, '9 etcdserver: the security mode is "accept"'],
  ['AuthDisable', {}, '9 etcdserver: the security mode is "accept"'],
];

/** Requests that need an admin, whatever the security mode. */
export const adminRequests: readonly (readonly [string, object])[] = [
  ['UserList', {}],
  ['UserGet', { name: 'admin' }],
  ['UserAdd', { name: 'new', password: 'p' }],
  ['UserDelete', { name: 'fay' }],
  ['UserChangePassword', { name: 'fay', password: 'p' }],
  ['UserGrantRole', { user: 'fay', role: 'root' }],
  ['UserRevokeRole', { name: 'fay', role: 'fay' }],
  ['RoleList', {}],
  ['RoleGet', { role: 'root' }],
  ['RoleAdd', { name: 'root' }],
  ['RoleDelete', { role: 'fay' }],
  grant(allKeys, 'fay'),
  ['RoleRevokePermission', { role: 'fay', ...prefixRange('fay') }],
];

/** Cases for the Auth service of one server with `authOptions`. */
export const authCases: readonly EtcdCase[] = [
  {
    title: 'a password logs its user in, with the permissions that its role currently has',
    run: async servers => {
      const { client } = servers;
      const ann = await addAndLogIn(servers, 'ann');
      await ann.put('ann/a', '1');
      assert.equal(await outcome(ann.put('ann0')), denied);
      const perm = { permType: 'READ', ...prefixRange('ann') };
      await client.call('Auth/RoleGrantPermission', { name: 'ann', perm });
      assert.deepEqual([await ann.get('ann/a'), await outcome(ann.put('ann/a'))], ['1', denied]);
      await client.call('Auth/RoleRevokePermission', { role: 'ann', ...prefixRange('ann') });
      assert.equal(await outcome(ann.get('ann/a')), denied);
      await client.call('Auth/RoleGrantPermission', { name: 'ann', perm: allKeys });
      assert.equal(await ann.get('ann/a'), '1');
      await client.call('Auth/RoleDelete', { role: 'ann' });
      assert.equal(await outcome(ann.get('ann/a')), denied);
      assert.equal((await client.call('Auth/UserGet', { name: 'ann' })).roles, undefined);
    },
  },
  {
    title: 'a login fails for a wrong password, another user, a user without one, or without TLS',
    run: async servers => {
      await addAndLogIn(servers, 'bob');
      await servers.client.call('Auth/UserAdd', { name: 'bot', options: { no_password: true } });
      const anonymous = connectWith(servers);
      for (const [client, name, password] of [
        [anonymous, 'bob', 'wrong'],
        [anonymous, 'admin', passwordOf('bob')],
        [anonymous, 'nobody', passwordOf('bob')],
        [anonymous, 'bot', ''],
      ] as const) {
        assert.equal(await outcome(logIn(client, name, password)), loginFailed, name);
      }
      const plaintextLogin = logIn(servers.connect(0, {}), 'bob', passwordOf('bob'));
      assert.match(await outcome(plaintextLogin), /the password was sent without TLS/);
      // The answer to a plaintext login must not depend on the password.
      const url = `http://127.0.0.1:${servers.ports[0]}/v3/auth/authenticate`;
      const body = JSON.stringify({ name: 'bob', password: 'wrong' });
      assert.match(await (await fetch(url, { method: 'POST', body })).text(), /without TLS/);
    },
  },
  {
    title: 'a change of password ends the logins and watches, and their client can log in again',
    run: async servers => {
      const cat = await addAndLogIn(servers, 'cat');
      const watch = cat.open('Watch/Watch');
      await watch.next({ create_request: { key: 'cat/a' } });
      const password = 'é'.repeat(256);
      await servers.client.call('Auth/UserChangePassword', { name: 'cat', password });
      await servers.client.put('cat/a', 'after');
      assert.equal(await watch.next(), invalidToken);
      assert.equal(await outcome(cat.get('cat/a')), invalidToken);
      assert.equal(await outcome(logIn(cat, 'cat', passwordOf('cat'))), loginFailed);
      const renewed = connectWith(servers, await logIn(cat, 'cat', password));
      assert.equal(await renewed.get('cat/a'), 'after');
    },
  },
  {
    title: 'deleting a user ends its logins, also if a user of that name and password is added',
    run: async servers => {
      const dan = await addAndLogIn(servers, 'dan');
      await servers.client.call('Auth/UserDelete', { name: 'dan' });
      assert.equal(await outcome(logIn(dan, 'dan', passwordOf('dan'))), loginFailed);
      await servers.client.call('Auth/UserAdd', { name: 'dan', password: passwordOf('dan') });
      assert.equal(await outcome(dan.get('dan/a')), invalidToken);
    },
  },
  {
    title: 'an invalid user or role request is refused with its reason, and changes nothing',
    run: async servers => {
      await addUser(servers, 'eve');
      const { client } = servers;
      const { authRevision } = await client.call('Auth/AuthStatus');
      for (const [method, request, expected] of refusals) {
        const actual = await outcome(client.call(`Auth/${method}`, request));
        assert.equal(actual.slice(0, expected.length), expected, JSON.stringify(request));
      }
      const status = await client.call('Auth/AuthStatus');
      assert.deepEqual([Boolean(status.enabled), status.authRevision], [false, authRevision]);
    },
  },
  {
    title: 'only an admin manages users and roles, and another user can read only its own',
    run: async servers => {
      const fay = await addAndLogIn(servers, 'fay');
      const anonymous = connectWith(servers);
      for (const [method, request] of adminRequests) {
        const call = (client: EtcdClient) => outcome(client.call(`Auth/${method}`, request));
        assert.equal(await call(fay), denied, method);
        assert.equal(await call(anonymous), '3 etcdserver: user name is empty', method);
      }
      assert.deepEqual((await fay.call('Auth/UserGet', { name: 'fay' })).roles, ['fay']);
      assert.deepEqual((await fay.call('Auth/RoleGet', { role: 'fay' })).perm, [
        { permType: 'READWRITE', ...prefixRange('fay') },
      ]);
    },
  },
  {
    title: 'the role root is the built-in role admin, which can change its own password',
    run: async servers => {
      const { client } = servers;
      const gus = await addAndLogIn(servers, 'gus');
      await client.call('Auth/RoleAdd', { name: 'root' });
      await client.call('Auth/UserGrantRole', { user: 'gus', role: 'root' });
      assert.deepEqual((await gus.call('Auth/UserGet', { name: 'gus' })).roles, ['gus', 'root']);
      assert.deepEqual((await gus.call('Auth/RoleGet', { role: 'root' })).perm, [
        { permType: 'READWRITE', ...allKeys },
      ]);
      const { roles } = await gus.call('Auth/RoleList');
      assert.deepEqual(
        ['gus', 'root', 'admin'].map(role => roles.includes(role)),
        [true, false, false],
      );
      await gus.call('Auth/UserChangePassword', { name: 'gus', password: 'new' });
      assert.equal(await outcome(gus.call('Auth/UserList')), invalidToken);
      await client.call('Auth/UserRevokeRole', { name: 'gus', role: 'root' });
      assert.deepEqual((await client.call('Auth/UserGet', { name: 'gus' })).roles, ['gus']);
    },
  },
  {
    title:
      'the JSON routes add a user and log it in, and no file or log holds its password or token',
    run: async servers => {
      const { cluster, ports } = servers;
      const post = async (route: string, request: object, authorization = '') => {
        const url = `https://127.0.0.1:${ports[0]}/v3/auth/${route}`;
        const options = {
          method: 'POST',
          body: JSON.stringify(request),
          headers: { authorization },
        };
        const response = await fetchWithCa(url, cluster.security.ca, options);
        return (await response.json()) as { token: string; users: string[] };
      };
      const login = { name: 'hal', password: passwordOf('hal') };
      await post('user/add', login, cluster.security.adminToken);
      assert.ok((await post('user/list', {}, cluster.security.adminToken)).users.includes('hal'));
      const { token } = await post('authenticate', login);
      assert.equal(token, await logIn(connectWith(servers), login.name, login.password));
      await post('authenticate', { name: login.password, password: login.password });
      const contents = readdirSync(cluster.folder, { recursive: true, encoding: 'utf8' })
        // On Windows, the lock file is empty and cannot be opened.
        .filter(name => !name.endsWith('\\lock'))
        .map(name => join(cluster.folder, name))
        .filter(path => statSync(path, { throwIfNoEntry: false })?.isFile())
        .map(path => readFileSync(path, 'latin1'))
        .concat(cluster.output('n0'))
        .join();
      const [id, secret] = [token.slice(4, 20), token.slice(21)];
      const isStored = (text: string) => contents.includes(text);
      assert.deepEqual([id, secret, login.password].map(isStored), [true, false, false]);
    },
  },
];

/** Cases for a server without security. */
export const unsecuredAuthCases: readonly EtcdCase[] = [
  {
    title: 'without security, AuthStatus reports it and nobody can read or change users and roles',
    run: async ({ client }) => {
      assert.equal(Boolean((await client.call('Auth/AuthStatus')).enabled), false);
      await client.call('Auth/AuthDisable');
      assert.match(await outcome(client.call('Auth/AuthEnable')), /^9 .*gossip-raft security/);
      for (const [method, request] of adminRequests) {
        const actual = await outcome(client.call(`Auth/${method}`, request));
        assert.equal(actual, '9 etcdserver: authentication is not enabled', method);
      }
    },
  },
];
