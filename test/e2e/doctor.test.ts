import { execFileSync } from 'node:child_process';
import {
  cpSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statfsSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import ava, { type ExecutionContext } from 'ava';
import { type DiagnosticsBody, diagnosticsSchema } from '../../src/api/cluster/diagnostics-body.ts';
import { mebibyte } from '../../src/common/types.ts';
import { previousRelease } from '../compatibility/release-table.ts';
import { runCli } from '../fixtures/cli-runner.ts';
import { missingNamespaces, testUnless } from '../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../fixtures/release-build.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/* The tests share one cluster, which starts with the previous release and ends without a quorum. */

const test = testUnless(missingRelease(previousRelease) ?? missingNamespaces());
const scope = new TeardownScope();
let cluster: TestCluster;
ava.after.always(() => scope.end());

const preload = (code: string): string => `--import=data:text/javascript,${code}`;
const clockAheadFlag = preload('const now=Date.now;Date.now=()=>now()+90000');
/** Delays every asynchronous `fdatasync` by 200 ms. */
const slowSyncFlag = preload(
  'import{default as fs}from"node:fs";import{syncBuiltinESMExports}from"node:module";const{fdatasync}=fs;' +
    'fs.fdatasync=(...args)=>setTimeout(fdatasync,200,...args);syncBuiltinESMExports()',
);

const configPath = (id: string): string => join(cluster.folder, `${id}.json`);
const byUrl = (): string[] => ['--url', cluster.url];
const byFile = (): string[] => ['--config', configPath('client')];

/** Runs `doctor` until it reports all the findings, given as `CODE SERVERS`, or none if empty. */
async function expectFindings(
  t: ExecutionContext,
  target: readonly string[],
  expected: readonly string[],
): Promise<DiagnosticsBody> {
  let output = '';
  const poll = async () => {
    const { code, stdout, stderr } = await runCli(['doctor', '--json', ...target]);
    output = stdout + stderr;
    if (stdout === '') return undefined;
    const report = diagnosticsSchema.parse(JSON.parse(stdout));
    const found = report.findings.map(({ code, servers }) => `${code} ${servers.join()}`.trim());
    t.is(code, found.length === 0 ? 0 : 1);
    const isMatch = expected.length === 0 ? report.ok : expected.every(one => found.includes(one));
    return isMatch ? report : undefined;
  };
  return await until(`the findings [${expected}]`, poll, 60_000).catch(error => {
    t.log(output);
    throw error;
  });
}

const getCause = ({ findings }: DiagnosticsBody, code: string): string =>
  findings.find(finding => finding.code === code)?.cause ?? '';

async function restart(id: string, nodeFlags: readonly string[] = []): Promise<void> {
  await cluster.kill(id);
  cluster.startServer(id, nodeFlags);
}

function editConfiguration(id: string, changes: object): void {
  const configuration = JSON.parse(readFileSync(configPath(id), 'utf8'));
  writeFileSync(configPath(id), JSON.stringify({ ...configuration, ...changes }));
}

test('doctor names a server of the previous release, also through a gateway of that release', async t => {
  const { main } = buildRelease(previousRelease);
  cluster = await TestCluster.create(scope, { timing: 'default', hasProxies: true });
  for (const id of ['n0', 'n1'])
    editConfiguration(id, { limits: { memoryQuotaBytes: 16 * mebibyte } });
  cluster.startServer('n0');
  cluster.startServer('n1');
  cluster.startServer('n2', [], main);
  cluster.startGateway(main);
  await cluster.waitForHealth('GREEN');
  const report = await expectFindings(t, byUrl(), ['versionMismatch n2']);
  t.like(report.servers[2], { id: 'n2', version: previousRelease });
  t.like(await runCli(['kv', 'SET', 'a', 'b', ...byUrl()]), { code: 0, stdout: 'OK\n' });
});

test('doctor and status pass on a healthy cluster', async t => {
  editConfiguration('n2', { limits: { memoryQuotaBytes: 16 * mebibyte } });
  await restart('n2');
  await cluster.kill('client');
  await expectFindings(t, byUrl(), ['gatewayFailed']);
  cluster.startGateway();
  // A cluster without findings may not have reported its quota yet.
  const { checks, servers } = await until('the quota to be checked', async () => {
    const report = await expectFindings(t, byUrl(), []);
    return (
      report.checks.some(({ check, status }) => check === 'quota' && status === 'ok') && report
    );
  });
  t.deepEqual(
    checks.filter(({ status }) => status !== 'ok'),
    [{ check: 'certificates', status: 'skipped', summary: 'security is off' }],
  );
  t.true(servers.every(server => Number(server.disk_free_bytes) > 0));
  const status = await until('GREEN', async () => {
    const result = await runCli(['status', ...byFile()]);
    return result.stdout.includes('GREEN') && result;
  });
  t.is(status.code, 0);
  t.regex(status.stdout, /^n\d +localhost:\d+ +follower +n\d +\d+ +\d+ +\d/m);
});

test('doctor names a link that is blocked in one direction, and then in both', async t => {
  cluster.blockConnections('n1', 'n2');
  const report = await expectFindings(t, byUrl(), ['linkDownOneWay n1,n2']);
  t.regex(getCause(report, 'linkDownOneWay'), /^n2 reaches n1, but n1 cannot reach n2 at /);
  cluster.partition('n1', 'n2');
  await expectFindings(t, byFile(), ['linkDown n1,n2']);
  cluster.heal('n1', 'n2');
});

test('doctor names a nearly exhausted memory quota', async t => {
  const value = 'x'.repeat(500_000);
  for (let index = 0; index < 28; index += 1) {
    await until('the write', async () => {
      const { status } = await cluster.send('PUT', `/v1/kv/${index}`, value);
      return ![429, 503, 504].includes(status);
    });
  }
  t.regex(
    getCause(await expectFindings(t, byUrl(), ['quotaLow']), 'quotaLow'),
    /% of the memory quota of 16 MiB, set by n0/,
  );
});

test('doctor names edited and invalid configuration files', async t => {
  editConfiguration('n2', { retention: { entriesMaxHours: 24 } });
  cluster.writeInvalidConfig('n1');
  await expectFindings(t, byUrl(), ['restartPending n2', 'configurationInvalid n1']);
  await until('the metric of the invalid file', async () =>
    /^gossip_raft_condition\{code="configurationInvalid",server="n1"/m.test(
      (await cluster.send('GET', '/metrics')).body,
    ),
  );
  t.is((await cluster.view()).health, 'YELLOW');
});

test('doctor names a wrong clock, a slow and nearly full disk, and a differing setting', async t => {
  await cluster.kill('n2');
  const disk = mkdtempSync(join(tmpdir(), 'gossip-raft-disk-'));
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=128m', 'tmpfs', disk]);
  scope.teardown(() => {
    execFileSync('umount', ['-l', disk]);
    rmSync(disk, { recursive: true });
  });
  const directory = join(cluster.folder, 'data', 'n2');
  cpSync(directory, disk, { recursive: true });
  rmSync(directory, { recursive: true });
  symlinkSync(disk, directory);
  const { bavail, bsize } = statfsSync(disk);
  // The reserve and a snapshot of the keys need 20 MiB, below which the disk counts as full.
  writeFileSync(join(disk, 'ballast'), Buffer.alloc(bavail * bsize - 25 * mebibyte));
  cluster.startServer('n2', [clockAheadFlag, slowSyncFlag]);
  const codes = ['clockSkew', 'diskSlow', 'diskLow', 'settingsDiffer'];
  const report = await expectFindings(
    t,
    byUrl(),
    codes.map(code => `${code} n2`),
  );
  t.regex(getCause(report, 'clockSkew'), /^the clock of n2 is (89|90|91) s ahead/);
  t.is(report.findings.filter(({ code }) => code === 'clockSkew').length, 1);
  t.is(
    getCause(report, 'settingsDiffer'),
    'retention.entriesMaxHours differs: unset on n0, n1; 24 on n2',
  );
});

test('without a leader, doctor tells a dead server from a paused one, and status fails', async t => {
  await cluster.kill('n2');
  cluster.signal('n1', 'SIGSTOP');
  const expected = ['noQuorum n1,n2', 'serverUnreachable n1', 'serverUnreachable n2'];
  await expectFindings(t, byFile(), expected);
  const { code, stdout } = await runCli(['doctor', ...byUrl()]);
  t.is(code, 1);
  t.regex(
    stdout,
    /n1 does not respond at \S+ the port accepts.*\nremedy +Check whether the process/,
  );
  t.regex(stdout, /n2 does not respond at \S+ nothing listens on the port\nremedy +Start n2/);
  const status = await runCli(['status', '--json', ...byUrl()]);
  t.like([status.code, JSON.parse(status.stdout)], [1, { health: 'RED' }]);
});

ava.serial('doctor needs cluster:monitor, and names a certificate that expires soon', async t => {
  const secured = await TestCluster.start(t, { count: 1, security: 'require' });
  const { caFile, tokenFile } = secured.security;
  const target = ['--url', secured.url, '--ca', caFile];
  const anonymous = await runCli(['doctor', ...target]);
  t.like(anonymous, { code: 1, stdout: '' });
  t.regex(anonymous.stderr, /needs a token/);
  await expectFindings(t, [...target, '--token-file', tokenFile], []);
  // With the day by which it is backdated, less than a quarter of its lifetime is left.
  await secured.security.issue({ kind: 'server', name: 'n0' }, { days: 0.25 });
  await expectFindings(t, [...target, '--token-file', tokenFile], ['certificateExpiring n0']);
  await secured.security.issue({ kind: 'server', name: 'n0' }, { days: 90 });
  await expectFindings(t, [...target, '--token-file', tokenFile], []);
});
