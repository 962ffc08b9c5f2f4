import { type ChildProcess, spawn } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import test from 'ava';
import { setField } from '../../src/cli/security/configuration-file.ts';
import { describeCertificate } from '../../src/security/certificates.ts';
import { formatInvitation, parseInvitation } from '../../src/security/invitation.ts';
import { CertificateAuthority } from '../../src/security/issuing/certificate-authority.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import type { ClusterBody } from '../fixtures/test-cluster.ts';
import { fetchWithCa } from '../fixtures/test-security.ts';
import { until } from '../fixtures/until.ts';
import { runCli } from '../security/run-cli.ts';

const cwd = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
const [httpPort, devPort, ...ports] = await freePorts(8);
const config = 'cluster-configuration.json';
const children: ChildProcess[] = [];
let output = '';

const address = (index: number) => `127.0.0.1:${ports[index]}`;
const read = (file: string) => readFileSync(join(cwd, file), 'utf8');
const asAdmin = (line: string) => runCli(cwd, `${line} --token-file admin.token`);

function start(line: string): void {
  const child = spawn(process.execPath, [resolve('dist/main.js'), ...line.split(' ')], { cwd });
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', chunk => {
      output += String(chunk);
    });
  }
  children.push(child);
}

const fetchCluster = (port = httpPort, directory = '.') =>
  fetchWithCa(`https://127.0.0.1:${port}/v1/cluster`, read(`${directory}/tls/ca.pem`), {
    headers: { authorization: `Bearer ${read(`${directory}/admin.token`).trim()}` },
  });

const waitForVoter = (name: string) =>
  until(`${name} to vote`, async () => {
    const response = await fetchCluster().catch(() => undefined);
    const view = (await response?.json()) as Partial<ClusterBody> | undefined;
    return view?.members?.some(({ id, voter, reachable }) => id === name && voter && reachable);
  }).catch(cause => Promise.reject(new Error(output, { cause })));

test.before(async () => {
  await runCli(cwd, `init --dir . n0=${address(0)}`);
  start(`server n0 --http ${httpPort}`);
  await waitForVoter('n0');
});

test.after.always(async () => {
  await Promise.all(children.filter(child => child.kill()).map(child => once(child, 'exit')));
  rmSync(cwd, { recursive: true, force: true });
});

test.serial(
  'a join invitation requires an admin token and an unused server name, and can expire or be cancelled',
  async t => {
    const invite = `member invite n3=${address(3)}`;
    const expiredInvite = await asAdmin(`member invite n4=${address(4)} --ttl 1`);
    const expiresAtMs = Date.now() + 1000;
    await t.throwsAsync(runCli(cwd, invite), { message: /token/ });
    await t.throwsAsync(asAdmin(`member invite n0=${address(3)}`), { message: /already a member/ });
    await until('the expiry', () => Date.now() > expiresAtMs);
    await t.throwsAsync(runCli(cwd, 'join --dir n3', expiredInvite), { message: /expired/ });
    const cancelledInvite = await asAdmin(invite);
    await asAdmin('member uninvite n3');
    await t.throwsAsync(runCli(cwd, 'join --dir n3', cancelledInvite), { message: /cancelled/ });
    t.false(existsSync(join(cwd, 'n3')));
  },
);

test.serial(
  'a server joins a secured cluster after "tls issue" creates its certificate and it is added to the configuration',
  async t => {
    await runCli(cwd, 'tls issue server n1 --out n1/tls');
    const editedConfig = setField(read(config), ['nodes', 'n1'], address(1));
    for (const directory of ['n1', '.']) writeFileSync(join(cwd, directory, config), editedConfig);
    start(`server n1 --config n1/${config}`);
    t.true(await waitForVoter('n1'));
  },
);

test.serial(
  'a server joins with a single-use invitation that stays valid after failed join attempts',
  async t => {
    const text = await asAdmin(`member invite n2=${address(2)}`);
    const invitation = parseInvitation(text.trim());
    const foreign = formatInvitation({
      ...invitation,
      ca: (await CertificateAuthority.create('other')).pem,
    });
    await t.throwsAsync(runCli(cwd, 'join --dir n2', foreign), { message: /trusted CA/ });
    await t.throwsAsync(runCli(cwd, 'join --dir n1', text), { message: /already exists/ });
    await runCli(cwd, 'join --dir n2', `\r\n ${text.trim()}\r\n`);
    start(`server n2 --config n2/${config}`);
    await waitForVoter('n2');
    await t.throwsAsync(runCli(cwd, 'join --dir again', text), { message: /was used/ });
    t.is(statSync(join(cwd, 'n2/tls/servers/n2.key')).mode.toString(8), '100600');
    t.false(existsSync(join(cwd, 'n2/tls/ca.key')));
    for (const secret of [invitation.secret, read('admin.token').trim(), 'PRIVATE KEY']) {
      t.false(output.includes(secret));
    }
  },
);

test.serial(
  'a machine that is removed before its server has started stays out, also when its name returns',
  async t => {
    const invite = `member invite n5=${address(5)}`;
    const readCertificate = () => new X509Certificate(read('tls/servers/n5.pem'));
    await asAdmin(invite);
    const replaced = readCertificate();
    await runCli(cwd, 'join --dir n5', await asAdmin(invite));
    await asAdmin('member remove n5');
    const recoverToken = () => runCli(cwd, `token recover n5 --config n5/${config}`);
    await t.throwsAsync(recoverToken(), { message: /not a member|revoked/ });
    const serials = [replaced, readCertificate()].map(item => describeCertificate(item).serial);
    await asAdmin(invite);
    const status = await asAdmin('tls status');
    for (const serial of serials) t.regex(status, new RegExp(`${serial}\trevoked`));
    await t.throwsAsync(recoverToken(), { message: /revoked/ });
  },
);

test.serial('init and a join invitation pass on which servers are non-voters', async t => {
  const readNodes = (directory: string) => JSON.parse(read(`${directory}/${config}`)).nodes;
  await runCli(cwd, `init --dir other a=${address(3)} b=${address(4)} --non-voter b`);
  t.deepEqual([readNodes('other').a.voter, readNodes('other').b.voter], [undefined, false]);
  await runCli(cwd, 'join --dir n4', await asAdmin(`member invite n4=${address(4)} --non-voter`));
  t.false(readNodes('n4').n4.voter);
  start(`server n4 --config n4/${config}`);
  await until('n4 to join', async () => /^n4 +nonVoter/m.test(await asAdmin('member list')));
});

test.serial(
  'dev --secure runs a secured cluster from a copy of the configuration and leaves the original unchanged',
  async t => {
    const original = JSON.stringify({ nodes: { n0: address(5) } });
    writeFileSync(join(cwd, 'dev.json'), original);
    start(`dev --secure --config dev.json --port ${devPort}`);
    await until('the welcome text', () => output.includes('--cacert secure/tls/ca.pem'));
    t.is((await fetchCluster(devPort, 'secure')).status, 200);
    const url = `https://127.0.0.1:${devPort}/v1/cluster`;
    t.is((await fetchWithCa(url, read('secure/tls/ca.pem'))).status, 401);
    t.is(read('dev.json'), original);
  },
);
