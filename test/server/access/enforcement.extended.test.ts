import { X509Certificate } from 'node:crypto';
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inspect } from 'node:util';
import test from 'ava';
import { ServerDirectory } from '../../../src/client/connection/server-directory.ts';
import { connect } from '../../../src/sdk/client.ts';
import { describeCertificate } from '../../../src/security/certificates.ts';
import { identityFiles } from '../../../src/security/tls-files.ts';
import { createToken, parseToken } from '../../../src/security/token.ts';
import { putKey } from '../../fixtures/commands.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { until } from '../../fixtures/until.ts';
import { callerCases } from './caller-cases.ts';
import { formerMemberCases } from './former-member-cases.ts';
import { rpcTableCases } from './rpc-table-cases.ts';
import {
  execute,
  outcome,
  read,
  SecuredServers,
  timeoutMs,
  watchPrefix,
} from './secured-servers.ts';

const scope = new TeardownScope();
let servers: SecuredServers;

test.before(async () => {
  servers = await SecuredServers.start(scope, { hasTextRecords: true, hasDatabase: true });
});
test.after.always(() => scope.end());

for (const { title, run } of [...rpcTableCases, ...callerCases, ...formerMemberCases]) {
  test.serial(title, t => t.notThrowsAsync(run(servers)));
}

function openConnection(token: string) {
  const directory = new ServerDirectory('gossip-raft', servers.admin.servers, {
    path: servers.configPath,
    token,
  });
  scope.teardown(() => directory.close());
  return directory.connections[0];
}

test.serial(
  'a watch ends with an unauthenticated error when its access token expires, even if the cluster receives no writes',
  async t => {
    const { view } = await servers.addUser('brief', ['keys:read'], 1500);
    const watch = watchPrefix(view, 'a/');
    t.is(await until('the end', () => watch.ended), 'unauthenticated');
    await t.throwsAsync(read(view, 'a/'), { message: /expired/ });
  },
);

test.serial(
  "a client with a user's TLS certificate has that user's permissions, and is rejected once the certificate is revoked",
  async t => {
    const identity = { kind: 'user', name: 'holder' } as const;
    await servers.addUser(identity.name, ['keys:read:h/']);
    const { cert } = await servers.cluster.security.issue(identity);
    const { serial, expiresAtMs } = describeCertificate(new X509Certificate(cert));
    const client = servers.connect({ identity });
    t.is(await outcome(read(client, 'h/')), 'ok');
    t.is(await outcome(read(client, 'x/')), 'permissionDenied');
    await execute(servers.admin, {
      op: 'auth.revokeCertificate',
      serial,
      name: 'holder',
      expiresAtMs,
    });
    await t.throwsAsync(read(client, 'h/'), { code: 'unauthenticated', message: /revoked/ });
  },
);

test.serial('a user certificate that was issued before its user was added is rejected', async t => {
  const identity = { kind: 'user', name: 'namesake' } as const;
  const { now } = Date;
  Date.now = () => now() - 120_000;
  await servers.cluster.security.issue(identity).finally(() => {
    Date.now = now;
  });
  await servers.addUser(identity.name, ['keys:read:h/']);
  await t.throwsAsync(read(servers.connect({ identity }), 'h/'), {
    code: 'unauthenticated',
    message: /issued before/,
  });
});

test.serial(
  'the auth.invitation query works without credentials, but rejects a non-zero minIndex (a log index to wait for)',
  async t => {
    const client = servers.connect({});
    const query = (minIndex: number) =>
      client.query(
        'auth.invitation',
        { proofHash: '0' },
        { consistency: 'local', minIndex },
        timeoutMs,
      );
    t.is(await outcome(query(0)), 'ok');
    await t.throwsAsync(query(2 ** 40), { message: /takes no minIndex/ });
  },
);

test.serial(
  "a gateway's first request with a caller's access token succeeds even if its TLS key file was emptied after startup",
  async t => {
    const { directory, adminToken } = servers.cluster.security;
    const identity = { kind: 'gateway' } as const;
    const gateway = servers.connect({ identity });
    const { key } = identityFiles(directory, identity);
    const original = readFileSync(key);
    t.teardown(() => writeFileSync(key, original));
    writeFileSync(key, '');
    t.is(await outcome(read(gateway.withToken(adminToken), 'a')), 'ok');
  },
);

test.serial(
  "revoking the caller's access token ends its running Backup stream with UNAUTHENTICATED",
  async t => {
    const { token, revoke } = await servers.addUser('operator', ['cluster:admin']);
    // More data than the stream's buffers hold.
    for (let index = 0; index < 40; index += 1)
      await execute(servers.admin, putKey(`big/${index}`, 'x'.repeat(800_000)));
    const backup = openConnection(token)?.backup();
    await new Promise(resolve => backup?.once('readable', resolve));
    // The error can arrive before `revoke` returns.
    const failure = new Promise<Error>(resolve => backup?.on('error', resolve));
    await revoke();
    backup?.resume();
    t.regex((await failure).message, /UNAUTHENTICATED.*revoked/);
  },
);

test.serial(
  'connect() authenticates with the token and ca options, and the token does not appear in util.inspect output of the client or errors',
  async t => {
    const { adminToken: token, ca } = servers.cluster.security;
    const config = servers.configPath;
    const client = connect({ config, token, ca });
    t.teardown(() => client.close());
    t.is(await outcome(execute(client, putKey('sdk', ''))), 'ok');
    const errors = [`${token}x`, [token]].map(bad =>
      t.throws(() => connect({ config, token: bad as string })),
    );
    t.false(inspect([client, errors], { depth: 10 }).includes(token.slice(21, 30)));
    t.is(await outcome(execute(servers.connect({}), putKey('sdk', ''))), 'unauthenticated');
  },
);

test.serial(
  'security mode "accept" serves and records anonymous clients but rejects unknown tokens; switching to "require" ends anonymous watches',
  async t => {
    const { cluster, gateway } = servers;
    const anonymous = gateway.withToken(undefined);
    await cluster.setSecurityMode('accept', 'n0');
    await until(
      'the mode',
      async () => (await outcome(execute(anonymous, putKey('open/', '')))) === 'ok',
    );
    t.is(await outcome(read(gateway.withToken(createToken().token), 'open/')), 'unauthenticated');
    t.is(
      await outcome(execute(anonymous, { op: 'auth.removeUser', name: 'a' })),
      'unauthenticated',
    );
    const reply = await openConnection(cluster.security.adminToken)?.describe(timeoutMs);
    t.is(reply?.description?.security?.anonymousCallers.length, 1);
    const watch = watchPrefix(anonymous, 'open/');
    await until('the change', () => watch.keys.length > 0);
    await cluster.setSecurityMode('require', 'n0');
    t.is(await until('the end', () => watch.ended), 'unauthenticated');
  },
);

test.serial(
  'the initial admin token, once revoked, is still rejected after the server restarts',
  async t => {
    const { cluster, admin } = servers;
    const { view } = await servers.addUser('successor', ['cluster:admin']);
    await execute(admin, {
      op: 'auth.revokeToken',
      id: parseToken(cluster.security.adminToken)?.id ?? '',
    });
    cluster.signal('n0', 'SIGTERM');
    await cluster.waitForExit('n0');
    cluster.startServer('n0');
    await until('a write', async () => (await outcome(execute(view, putKey('k', '')))) === 'ok');
    await t.throwsAsync(read(admin, 'k'), { code: 'unauthenticated', message: /revoked/ });
  },
);

test.serial(
  "no access token appears in the server's console output, log files or data files",
  async t => {
    const { cluster, tokens } = servers;
    cluster.signal('n0', 'SIGTERM');
    await cluster.waitForExit('n0');
    const files = readdirSync(cluster.folder, { recursive: true, encoding: 'utf8' })
      .map(name => join(cluster.folder, name))
      .filter(file => statSync(file).isFile());
    for (const name of ['logs.txt', 'dump.txt', 'raft.db', 'n0.log'])
      t.true(
        files.some(file => file.endsWith(name)),
        name,
      );
    const hasSecret = (content: Buffer | string) =>
      tokens.some(token => content.includes(token.slice(-43)));
    t.deepEqual(
      files.filter(file => hasSecret(readFileSync(file))),
      [cluster.security.tokenFile],
    );
    t.false(hasSecret(cluster.output('n0')));
  },
);

test.serial(
  'a partitioned follower answers a read with a newly created access token with noLeader ("cannot verify"), not unauthenticated',
  async t => {
    const three = await SecuredServers.start(scope, {
      count: 3,
      hasProxies: true,
      timing: 'default',
    });
    const { cluster } = three;
    const leader = (await read(three.admin, 'k')).view.server;
    const server = leader === 'n0' ? 'n1' : 'n0';
    const others = cluster.ids.filter(id => id !== server);
    const local = { consistency: 'local', server } as const;
    for (const id of others) cluster.partition(server, id);
    const { view } = await three.addUser('reader');
    await t.throwsAsync(read(view, 'k', local), { code: 'noLeader', message: /cannot verify/ });
    for (const _ of cluster.ids)
      t.not((await read(view, 'k', { consistency: 'local' })).view.server, server);
    for (const id of others) cluster.heal(server, id);
    await until('the new token', async () => (await outcome(read(view, 'k', local))) === 'ok');
    const unknownTokenClient = three.gateway.withToken(createToken().token);
    await until(
      'the denial',
      async () => (await outcome(read(unknownTokenClient, 'k', local))) === 'unauthenticated',
    );
  },
);
