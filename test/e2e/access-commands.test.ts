import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import anyTest from 'ava';
import { openTunnel } from '../../src/orchestrator/proxy/dial.ts';
import { connect as connectClient } from '../../src/sdk/client.ts';
import { CredentialStore } from '../../src/security/credential-store.ts';
import { createToken } from '../../src/security/token.ts';
import { createCliRunner } from '../fixtures/cli-runner.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/* One server is secured while it runs a service, and is then operated through the CLI. */

const test = anyTest.serial;
const host = '127.0.0.1';
const scope = new TeardownScope();
const [gatewayPort = 0, servicePort = 0] = await freePorts(2);
const workloads = { gatewayPort, drivers: ['process'], allow: { commands: [process.execPath] } };
const cluster = await TestCluster.create(scope, { count: 1, timing: 'default', workloads });
const { run, start } = createCliRunner(() => cluster);
const file = (name: string): string => join(cluster.folder, name);
const as = (name: string): string[] => ['--token-file', file(`${name}.token`)];
const readToken = (name: string): string => readFileSync(file(`${name}.token`), 'utf8').trim();
const readTokenId = (name: string): string => readToken(name).slice(4, 20);

async function expectExit(
  expected: number,
  line: string,
  args: readonly string[],
): Promise<string> {
  const [command = '', ...words] = line.split(' ');
  const { code, text: output } = await run(command, ...words, ...args);
  if (code !== expected) throw new Error(`"${line}" exited with ${code}: ${output}`);
  return output;
}
const expectSuccess = (line: string, ...args: string[]) => expectExit(0, line, args);
const refuse = (line: string, ...args: string[]) => expectExit(1, line, args);

/** Returns a Compose file for a service that responds with its version and its environment. */
function composeFile(version: string): string {
  const program =
    "require('http').createServer((request, response) => { console.log('served', request.url); " +
    `response.end('${version}' + JSON.stringify(process.env)) }).listen(process.env.PORT)`;
  const web = { command: [process.execPath, '-e', program], ports: [`${servicePort}:80`] };
  return JSON.stringify({ name: 'shop', ServiceType: 'Process', services: { web } });
}

const waitForService = (version: string): Promise<string> =>
  until(`version ${version} on the published port`, async () => {
    const response = fetch(`http://${host}:${servicePort}/${version}`, {
      headers: { connection: 'close' },
    });
    const body = await response.then(result => result.text()).catch(() => '');
    return body.startsWith(version) && body;
  });

const sendPlain = (input: string) => text(connect(gatewayPort, host).end(input));

async function stopServer(): Promise<void> {
  cluster.signal('n0', 'SIGTERM');
  await cluster.waitForExit('n0');
}

anyTest.after.always(() => stopServer().finally(() => scope.end()));

test('a deployed service keeps running without a restart while the cluster enables TLS and token authentication', async t => {
  process.env['GOSSIP_RAFT_TOKEN'] = createToken().token;
  cluster.startServer('n0');
  delete process.env['GOSSIP_RAFT_TOKEN'];
  await until('a deployment', async () =>
    /^accepted/.test(await sendPlain(composeFile('one')).catch(() => '')),
  );
  const serviceBefore = await waitForService('one');
  t.notRegex(serviceBefore, /grt_/);
  await cluster.setSecurityMode('accept');
  await expectSuccess('token recover n0 --out', file('spare.token'));
  await cluster.setSecurityMode('connect');
  t.regex(await expectSuccess('service logs shop'), /served \/one/);
  await cluster.setSecurityMode('require');
  await until('mode require', async () =>
    /user's token/.test(await sendPlain('x').catch(() => '')),
  );
  t.regex(await refuse('service logs shop'), /token/);
  t.is(await waitForService('one'), serviceBefore);
  cluster.startGateway();
});

test("an access token created with the CLI permits only the operations granted by its user's roles", async t => {
  await expectSuccess('role put app keys:write:app/ journal:read', ...as('admin'));
  await expectSuccess('role grant app services:read', ...as('admin'));
  await expectSuccess('role revoke app journal:read', ...as('admin'));
  await expectSuccess('user add ann app', ...as('admin'));
  await expectSuccess(
    'token create ann --ttl 1d --label laptop -o',
    file('ann.token'),
    ...as('admin'),
  );
  t.is(statSync(file('ann.token')).mode & 0o777, 0o600);
  t.regex(
    await expectSuccess('whoami', ...as('ann')),
    /ann.*valid until.*grants\tkeys:write:app\/ services:read\n/s,
  );
  const { nodes } = JSON.parse(readFileSync(file('client.json'), 'utf8'));
  writeFileSync(file('plain.json'), JSON.stringify({ nodes }));
  await expectSuccess(
    'kv SET app/a 1 -c',
    file('plain.json'),
    '--ca',
    cluster.security.caFile,
    ...as('ann'),
  );
  t.regex(await refuse('kv SET other 1', ...as('ann')), /keys:write/);
  t.regex(await refuse('user grant ann admin', ...as('ann')), /cluster:admin/);
});

test('a failed "token create" leaves no output file, and CLI errors redact a token that was passed as an argument', async t => {
  t.regex(await refuse('token create bob -o', file('bob.token'), ...as('admin')), /no user.*bob/);
  t.false(existsSync(file('bob.token')));
  t.regex(await refuse('token create ann -o', file('ann.token'), ...as('admin')), /already exists/);
  t.regex(await refuse('token revoke', readToken('ann')), /_\[redacted\]/);
  t.regex(await refuse('whoami --token-file', readToken('ann')), /_\[redacted\] does not exist/);
});

test("a compose file sent to the deployment port over TLS is deployed with the permissions of the sender's token", async t => {
  const { ca, adminToken } = cluster.security;
  const send = (name: string) =>
    text(
      connectTls(gatewayPort, host, { ca }).end(`token ${readToken(name)}\n${composeFile('two')}`),
    );
  t.regex(await send('ann'), /^rejected: .*services:deploy/);
  t.regex(await send('admin'), /^accepted web/);
  await waitForService('two');

  // Servers on one machine bypass tunnels, so open one as a remote agent would.
  const client = connectClient({ config: file('client.json'), token: adminToken });
  const credentials = new CredentialStore(
    { path: file('n0.json') },
    { identity: { kind: 'server', name: 'n0' } },
  );
  t.teardown(() => client.close());
  t.teardown(() => credentials.close());
  const { answer } = await client.query('services.routes', {}, { consistency: 'lease' }, 5000);
  const door = answer.doors[0]?.door ?? t.fail();
  const address = answer.routes[0]?.targets.at(-1)?.address ?? t.fail();
  const socket = await openTunnel(address, { ...door, node: 'n0', credentials });
  t.regex(await text(socket.end('GET / HTTP/1.0\r\n\r\n')), /^HTTP\/1.1 200/);
});

test('child processes of the lock and worker commands do not inherit the access token', async t => {
  process.env['GOSSIP_RAFT_TOKEN'] = readToken('spare');
  const lockOutput = expectSuccess('lock l -- env');
  const worker = start('worker', '-q', 'q', '-x', 'env');
  t.teardown(() => worker.child.kill());
  delete process.env['GOSSIP_RAFT_TOKEN'];
  for (const output of [
    await lockOutput,
    await expectSuccess('job add q 1 --wait', ...as('admin')),
  ]) {
    t.regex(output, /GOSSIP_RAFT_CONFIG/);
    t.notRegex(output, /grt_/);
  }
  await expectSuccess('token revoke', readTokenId('spare'), ...as('admin'));
  await worker.waitForOutput(/revoked/);
  t.like(await worker.ended(), { code: 1 });
});

test('the bench command sends its access token only over HTTPS', async t => {
  const flags = ['--ca', cluster.security.caFile, ...as('admin')];
  t.regex(
    await expectSuccess('bench --seconds 1 --warmup 0 --url', cluster.url, ...flags),
    /puts\/s/,
  );
  t.regex(
    await refuse('bench --url', cluster.url.replace('https', 'http'), ...flags),
    /needs HTTPS/,
  );
});

test('the "service logs -f" command exits with a "revoked" error when the user who owns its access token is removed', async t => {
  await expectSuccess('backup', file('backup'), ...as('admin'));
  const follower = start('service', 'logs', 'shop', '-f', ...as('ann'));
  t.teardown(() => follower.child.kill());
  const headers = { authorization: `Bearer ${readToken('ann')}`, accept: 'text/event-stream' };
  const events = await cluster.fetch('/v1/deployments/shop/logs?follow=true', { headers });
  await follower.waitForOutput(/served \/two/);
  await expectSuccess('user remove ann', ...as('admin'));
  await follower.waitForOutput(/revoked/);
  t.like(await follower.ended(), { code: 1 });
  t.regex(await events.text(), /served \/two.*unauthenticated/s);
});

test('the "token recover" command issues a new admin token using a server\'s TLS key, and the audit log names that server', async t => {
  t.regex(await refuse('token recover n7'), /n7\.pem/);
  await expectSuccess('token recover n0 --out', file('new.token'));
  await expectSuccess('token revoke', readTokenId('admin'), ...as('new'));
  t.regex(await refuse('user list', ...as('admin')), /revoked/);
  t.regex(await expectSuccess('token list', ...as('new')), /\tann\t.*revoked.*laptop/);
  const audit = await expectSuccess('audit', ...as('new'));
  t.regex(audit, /server n0\tAUTH RECOVER/);
  t.regex(audit, /admin.*\t.*DEPLOY/);
  t.notRegex(audit + cluster.output('n0') + cluster.output('client'), /grt_/);
});

test('the recover and restore commands keep authentication enabled, and revoked tokens stay revoked', async t => {
  await stopServer();
  t.regex(
    await refuse('recover --yes', file('data/n0'), '-c', file('plain.json')),
    /no "security" section/,
  );
  cluster.wipe('n0');
  t.regex(
    await refuse('restore', file('backup'), '-c', file('plain.json')),
    /no "security" section/,
  );
  t.regex(await expectSuccess('restore', file('backup')), /repeats before it serves: 4$/m);
  cluster.startServer('n0');
  await waitForService('two');
  for (const name of ['ann', 'admin']) t.regex(await refuse('whoami', ...as(name)), /revoked/);
  await expectSuccess('token recover n0 --out', file('restored.token'));
  t.regex(await refuse('kv GET app/a'), /token/);
});

test('a secured server uses its own certificate to apply membership edits from the configuration file', async t => {
  t.is(await expectSuccess('reconcile-local'), '1\n');
  await cluster.planMembers(['n0', 'n1']);
  cluster.writeConfigFiles('n0');
  await until('the proposal', () => cluster.output('n0').includes('accepted a membership change'));
  t.regex(await expectSuccess('member list', ...as('restored')), /^n1/m);
});
