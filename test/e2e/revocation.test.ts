import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';
import test, { type ExecutionContext } from 'ava';
import { createCliRunner } from '../fixtures/cli-runner.ts';
import { missingProgram, testUnless } from '../fixtures/prerequisites.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

async function startCluster(t: ExecutionContext, count: number) {
  const cluster = await TestCluster.start(t, { security: 'require', timing: 'default', count });
  const { directory, tokenFile } = cluster.security;
  const cli = createCliRunner(() => cluster);
  const admin = (command: string, ...args: string[]) =>
    cli.run(command, ...args, '--token-file', tokenFile);
  const expect = async (
    result: ReturnType<typeof admin>,
    expectedCode: number,
    pattern: RegExp,
  ) => {
    const { code, text } = await result;
    t.regex(text, pattern);
    t.is(code, expectedCode, text);
  };
  const waitForLog = (pattern: string) =>
    until(pattern, () =>
      new RegExp(pattern).test(cluster.ids.map(id => cluster.output(id)).join('')),
    );
  const file = (name: string): string => join(directory, name);
  await cluster.waitForHealth('GREEN');
  return { cluster, cli, admin, expect, waitForLog, file };
}

const openssl = (file: string, ...flags: string[]): string =>
  String(execFileSync('openssl', ['x509', '-noout', '-in', file, ...flags])).trim();

test.serial(
  'a removed server gets no certificate from a CA rotation, and its return with old files is explained',
  async t => {
    const { cluster, cli, admin, expect, waitForLog, file } = await startCluster(t, 3);
    await waitForLog('registered the certificate \\w+ of n2');
    await expect(admin('member', 'remove', 'n2'), 0, /done: n0, n1/);
    await waitForLog('revoked the certificate \\w+ of n2');
    await cluster.waitForExit('n2');
    await cluster.security.issue({ kind: 'user', name: 'ann' });
    await expect(admin('tls', 'revoke', file('users/ann.pem')), 0, /of user ann/);
    const readRevokedFiles = () =>
      ['servers/n2.pem', 'users/ann.pem'].map(name => readFileSync(file(name), 'utf8'));
    const revokedFiles = readRevokedFiles();

    await expect(cli.run('tls', 'rotate-ca', 'start'), 0, /old and the new CA/);
    await waitForLog('(trusted CAs: ".*", "[^]*){2}');
    await expect(
      cli.run('tls', 'rotate-ca', 'reissue'),
      0,
      /Skipped server n2: it is not a member.*\nSkipped user ann: its certificate is revoked/,
    );
    t.deepEqual(readRevokedFiles(), revokedFiles);

    cluster.startServer('n2');
    const adding = cli.start('member', 'add', 'n2', '--token-file', cluster.security.tokenFile);
    await adding.waitForOutput(
      /n2 was added, but its certificate is revoked: run "gossip-raft tls issue server n2"/,
    );
    await expect(admin('doctor'), 1, /the certificate of n2 is revoked[\s\S]*tls issue server n2/);
    await expect(cli.run('tls', 'issue', 'server', 'n2'), 0, /previous certificate is revoked/);
    await expect(adding.ended(), 0, /done: n0, n1, n2/);
    await expect(cli.run('tls', 'rotate-ca', 'finish'), 0, /only the new CA/);
    await cluster.waitForHealth('GREEN');
  },
);

testUnless(missingProgram('openssl'))(
  '"tls revoke" guards the quorum, and cuts off a member, a gateway and open connections',
  async t => {
    const { cluster, admin, expect, waitForLog, file } = await startCluster(t, 3);
    const leader = await cluster.leader();
    const [first = '', second = ''] = cluster.ids.filter(id => id !== leader);
    const revokeServer = (id: string, ...flags: string[]) =>
      admin('tls', 'revoke', file(`servers/${id}.pem`), ...flags);
    await expect(admin('tls', 'revoke', file('ca.pem')), 1, /is a CA/);
    await expect(revokeServer(first), 1, /uses this certificate.*--force/);
    await expect(revokeServer(first, '--force'), 0, /^revoked the certificate/);
    await expect(
      revokeServer(second, '--force', '--url', cluster.url, '--ca', file('ca.pem')),
      1,
      /no majority.*tls issue/,
    );
    await until('the cause in the health', async () =>
      (await cluster.view()).reason.includes(`the certificate of ${first} is revoked`),
    );
    await cluster.security.issue({ kind: 'server', name: first });
    await cluster.waitForHealth('GREEN');

    const keyPair = await cluster.security.issue({ kind: 'user', name: 'ann' });
    const { host, port } = cluster.addressOf(leader);
    const socket = connect({
      host,
      port,
      ...keyPair,
      ca: cluster.security.ca,
      ALPNProtocols: ['h2'],
    });
    socket
      .on('error', () => undefined)
      .resume()
      .write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0');
    await once(socket, 'data');
    await expect(
      admin('tls', 'revoke', openssl(file('users/ann.pem'), '-fingerprint', '-sha256')),
      0,
      /of user ann/,
    );
    await until('the connection to close', () => socket.destroyed);

    const serial = openssl(file('gateway.pem'), '-serial');
    const body = JSON.stringify({ certificate: serial });
    const response = await cluster.send('POST', '/v1/auth/certificates/revoke', body);
    t.is(response.status, 200, response.body);
    await until('the gateway to be refused', async () => {
      const { status, body: text } = await cluster.send('GET', '/v1/kv/a');
      return status === 503 && text.includes('refuse this gateway');
    });
    const id = serial.slice('serial='.length).toLowerCase();
    await waitForLog(`denied .*certificate ${id} has been revoked`);
    await expect(admin('tls', 'status'), 0, new RegExp(`\t${id}\trevoked`));
    await expect(admin('audit'), 0, new RegExp(`user admin .*REVOKE_CERTIFICATE ${id}`));
    await cluster.security.issue({ kind: 'gateway', name: 'gateway' });
    await cluster.waitForHealth('GREEN');
  },
);

test.serial(
  "a restore keeps the revocations that followed the backup, but spares a member's certificate",
  async t => {
    const { cluster, cli, admin, expect, waitForLog, file } = await startCluster(t, 1);
    const backup = join(cluster.folder, 'cluster.backup');
    await expect(admin('backup', backup), 0, /./);
    await cluster.security.issue({ kind: 'user', name: 'ann' });
    const oldFiles = join(cluster.folder, 'old');
    cpSync(file('servers'), oldFiles, { recursive: true });
    await cluster.security.issue({ kind: 'server', name: 'n0' });
    await waitForLog('(loaded the certificate[^]*){2}');
    for (const path of [file('users/ann.pem'), join(oldFiles, 'n0.pem')]) {
      const body = JSON.stringify({ certificate: readFileSync(path, 'utf8') });
      t.is((await cluster.send('POST', '/v1/auth/certificates/revoke', body)).status, 200);
    }
    const list = file('revoked.jsonl');
    await until(
      'the server to list both',
      () => existsSync(list) && readFileSync(list, 'utf8').includes('"n0"'),
    );

    await cluster.kill('n0', 'client');
    rmSync(join(cluster.folder, 'data'), { recursive: true });
    cpSync(oldFiles, file('servers'), { recursive: true });
    await expect(cli.run('restore', backup), 0, /token recover/);
    cluster.startServer('n0');
    await expect(admin('tls', 'status'), 0, /^user ann\t-\t\w+\trevoked/m);
    await waitForLog('n0 uses a certificate that was revoked before the cluster was restored');
    await expect(admin('tls', 'status'), 0, /^n0\tserver\t\w+\tvalid until/);
    await cluster.security.issue({ kind: 'server', name: 'n0' });
    await waitForLog('revoked the certificate \\w+ of n0');
  },
);
