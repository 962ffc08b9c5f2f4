import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { createCliRunner } from '../fixtures/cli-runner.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { SecuredGateway } from '../gateway/auth/secured-gateway.ts';
import { outcome, read, SecuredServers } from '../server/access/secured-servers.ts';

const waitForLog = (cluster: TestCluster, id: string, pattern: RegExp) =>
  until(`${pattern} in the log of ${id}`, () => pattern.test(cluster.output(id)));

test.serial(
  'an expired or missing HTTPS certificate is reported everywhere, and does not stop a server',
  async t => {
    const cluster = await TestCluster.create(t, { count: 1, security: 'require' });
    const { folder, security } = cluster;
    const https = { cert: join(folder, 'web.pem'), key: join(folder, 'web.key') };
    const writeHttps = async (days: number): Promise<void> => {
      const { cert, key } = await security.authority.issue(
        { kind: 'gateway', name: 'web' },
        { days },
      );
      writeFileSync(https.key, key);
      writeFileSync(https.cert, cert);
    };
    for (const path of ['n0.json', 'client.json'].map(name => join(folder, name))) {
      const document = JSON.parse(readFileSync(path, 'utf8'));
      writeFileSync(
        path,
        JSON.stringify({ ...document, security: { ...document.security, https } }),
      );
    }
    await writeHttps(-1);
    // With the day by which it is backdated, less than a quarter of its lifetime is left.
    await security.issue({ kind: 'gateway', name: 'gateway' }, { days: 0.25 });
    cluster.extraFlags.set('n0', ['--http', String(await freePorts(1))]);
    cluster.startServer('n0');
    cluster.startGateway();
    const cli = createCliRunner(() => cluster);
    const waitForDoctor = (...patterns: RegExp[]) =>
      until(`doctor to print ${patterns}`, async () => {
        const { text } = await cli.run('doctor', '--token-file', security.tokenFile);
        return patterns.every(pattern => pattern.test(text));
      });
    await waitForDoctor(
      /n0 leads/,
      /HTTPS certificate .* of n0 expired/,
      /HTTPS certificate .* of the gateway https:.* expired/,
      /the certificate of the gateway https:.* expires on/,
    );
    for (const id of ['n0', 'client'])
      await waitForLog(cluster, id, /condition certificateExpired: the HTTPS/);

    await writeHttps(10);
    await until('the metrics', async () => {
      const text = (await cluster.send('GET', '/metrics').catch(() => undefined))?.body ?? '';
      const series = [
        '"n0",kind="https"\\} 86',
        '"https:.*",kind="https"\\} 86',
        '"https:.*",kind="gateway"\\} 2',
      ];
      return series.every(labels =>
        new RegExp(`validity_seconds\\{server=${labels}\\d{4}\n`).test(text),
      );
    });
    await cluster.waitForHealth('YELLOW');
    await security.issue({ kind: 'gateway', name: 'gateway' }, { days: 2 });
    await cluster.waitForHealth('GREEN');

    await cluster.kill('n0');
    rmSync(https.key);
    cluster.startServer('n0');
    await waitForDoctor(/n0 leads/, /n0 has an unusable file: .*web.key does not exist/);
    t.is(cluster.process('n0').exitCode, null);
  },
);

test.serial(
  'denials are logged and counted, and the last use of a token outlives restarts',
  async t => {
    const servers = await SecuredServers.start(t as never, { count: 3, timing: 'default' });
    const { cluster } = servers;
    cluster.startGateway();
    const gateway = new SecuredGateway(cluster);
    await gateway.waitUntilReady();
    const [ann, bob, idle] = [
      await gateway.addUserWithGrants('keys:read:a'),
      await gateway.addUserWithGrants('keys:read:a'),
      await gateway.addUser([]),
    ];
    for (let count = 0; count < 100; count += 1) {
      t.is(await gateway.status(ann.token, `GET /v1/kv/b%0A${ann.token}`), 403);
      t.is(await gateway.status('', 'GET /v1/kv/a'), 401);
    }
    await waitForLog(
      cluster,
      'client',
      new RegExp(`denied GET /v1/kv/\\S+ from 127.0.0.1 \\(token ${ann.id}\\): .*lacks keys:read`),
    );
    const leader = await cluster.leader();
    await waitForLog(
      cluster,
      leader,
      new RegExp(`denied a request from \\S+ \\(token ${ann.id}\\)`),
    );
    await waitForLog(cluster, 'client', /suppressed \d+ more denials/);
    const output = ['client', ...cluster.ids].map(id => cluster.output(id)).join('');
    t.false(output.includes(ann.token.slice(21, 40)));
    t.true(output.split('denied ').length < 50);
    const metrics = (await cluster.send('GET', '/metrics')).body;
    t.regex(
      metrics,
      new RegExp(`denials_total\\{server="${leader}",reason="permissionDenied"\\} 100\n`),
    );

    // Only a follower sees this token.
    const follower = cluster.ids.find(id => id !== leader) ?? '';
    const options = { consistency: 'local', server: follower } as const;
    t.is(await outcome(read(servers.gateway.withToken(bob.token), 'a', options)), 'ok');
    type Listing = { tokens: { id: string; last_used_at: string | null }[] };
    const readUses = async () => {
      const { tokens } = await gateway.admin<Listing>('GET /v1/auth/tokens');
      return [ann, bob, idle].map(({ id }) => tokens.find(token => token.id === id)?.last_used_at);
    };
    await until('both uses', async () => (await readUses()).filter(Boolean).length === 2);
    const uses = await readUses();
    t.is(uses[2], null);
    await cluster.kill(...cluster.ids);
    for (const id of cluster.ids) cluster.startServer(id);
    await gateway.waitUntilReady();
    t.deepEqual(await readUses(), uses);
    const { text } = await createCliRunner(() => cluster).run(
      'token',
      'list',
      bob.name,
      '--token-file',
      cluster.security.tokenFile,
    );
    t.true(text.endsWith(`\tlast used ${uses[1]}\n`), text);
  },
);
