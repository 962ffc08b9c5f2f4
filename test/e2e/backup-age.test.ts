import { join } from 'node:path';
import test from 'ava';
import { hourMs } from '../../src/common/units.ts';
import { releases } from '../compatibility/release-table.ts';
import { startBackup } from '../fixtures/backup-process.ts';
import { createCliRunner } from '../fixtures/cli-runner.ts';
import { SteppedClock } from '../fixtures/clock-step.ts';
import { testUnless } from '../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../fixtures/release-build.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

async function readAge(cluster: TestCluster): Promise<number | undefined> {
  const { body } = await cluster.send('GET', '/metrics');
  const [, age] = /^gossip_raft_backup_age_seconds (.*)$/m.exec(body) ?? [];
  return age === undefined ? undefined : Number(age);
}

/** Returns the limit of each kind of backup that the metrics show. */
async function readLimits(cluster: TestCluster): Promise<string> {
  const { body } = await cluster.send('GET', '/metrics');
  const lines = body.matchAll(/^gossip_raft_backup_kind_limit_seconds\{kind="(\w+)"\} (\d+)$/gm);
  return Array.from(lines, ([, kind, seconds]) => `${kind} ${seconds}`).join(', ');
}

test.serial('a token with cluster:backup makes backups and can do nothing else', async t => {
  const cluster = await TestCluster.start(t, { count: 1, security: 'require' });
  const cli = createCliRunner(() => cluster);
  const tokenFile = join(cluster.folder, 'backup.token');
  for (const [command, ...args] of [
    ['role', 'put', 'backup', 'cluster:backup'],
    ['user', 'add', 'backup', 'backup'],
    ['token', 'create', 'backup', '--out', tokenFile],
  ] as const) {
    const { code, text } = await cli.run(
      command,
      ...args,
      '--token-file',
      cluster.security.tokenFile,
    );
    t.is(code, 0, text);
  }
  const viaGateway = ['--url', cluster.url, '--ca', join(cluster.folder, 'tls', 'ca.pem')];
  for (const [index, route] of [[], viaGateway].entries()) {
    const flags = [...route, '--token-file', tokenFile];
    const backup = await cli.run('backup', join(cluster.folder, `${index}.backup`), ...flags);
    t.is(backup.code, 0, backup.text);
    t.notRegex(backup.text, /recorded/);
    for (const [command, ...args] of [
      ['kv', 'get', 'a'],
      ['kv', 'set', 'a', '1'],
      ['token', 'create', 'admin'],
      ['doctor'],
    ] as const) {
      t.regex((await cli.run(command, ...args, ...flags)).text, /user backup .* lacks/);
    }
  }
  await until('the metric', async () => (await readAge(cluster)) !== undefined);
});

test.serial('the backup age survives restarts, and an overdue backup is reported', async t => {
  const cluster = await TestCluster.create(t);
  const clock = new SteppedClock(join(cluster.folder, 'clock'));
  for (const id of cluster.ids) cluster.startServer(id, clock.execArgv);
  cluster.startGateway();
  await cluster.waitForHealth('GREEN');
  const cli = createCliRunner(() => cluster);
  const backUp = (name: string, ...flags: string[]) =>
    cli.run('backup', join(cluster.folder, name), ...flags);
  const waitForAge = (hours: number) =>
    until(`an age of ${hours} h`, async () => {
      const age = await readAge(cluster);
      return age !== undefined && Math.floor(age / 3600) === hours;
    });
  const isOverdue = async () => /last backup/.test((await cli.run('doctor')).text);

  t.is((await backUp('missing/a')).code, 1);
  t.is(await readAge(cluster), undefined);
  t.false(await isOverdue());

  t.is((await backUp('a')).code, 0);
  await waitForAge(0);
  await cluster.kill(...cluster.ids);
  clock.step(27 * hourMs);
  for (const id of cluster.ids) cluster.startServer(id, clock.execArgv);
  await waitForAge(27);
  await until('doctor to report the backup', isOverdue);
  await cluster.waitForHealth('GREEN');
  t.regex((await cluster.send('GET', '/metrics')).body, /condition\{code="backupOverdue".* 1/);
  await until('the log line', () =>
    cluster.ids.some(id =>
      /backupOverdue: the last backup to a file is 27 h old/.test(cluster.output(id)),
    ),
  );

  t.is((await backUp('b', '--max-age', 'off')).code, 0);
  t.is((await backUp('c')).code, 0);
  await waitForAge(0);
  clock.step(100 * hourMs);
  await waitForAge(100);
  t.false(await isOverdue());

  t.is((await backUp('d', '--max-age', '1s')).code, 0);
  await until('doctor to report the backup', isOverdue);
});

test.serial('a backup file does not hide a continuous backup that has died', async t => {
  const cluster = await TestCluster.create(t, { count: 1 });
  const clock = new SteppedClock(join(cluster.folder, 'clock'));
  cluster.startServer('n0', clock.execArgv);
  cluster.startGateway();
  await cluster.leader();
  const cli = createCliRunner(() => cluster);
  const follower = startBackup([join(cluster.folder, 'target/'), '--follow', '--url', cluster.url]);
  t.teardown(() => void follower.stop('SIGKILL'));
  await until('the first report', async () => (await readLimits(cluster)) === 'follow 300');
  await follower.stop('SIGKILL');
  clock.step(3 * hourMs);
  t.is((await cli.run('backup', join(cluster.folder, 'daily'), '--max-age', '26h')).code, 0);
  await until('both kinds', async () => (await readLimits(cluster)) === 'file 93600, follow 300');
  const { body } = await cluster.send('GET', '/metrics');
  t.regex(body, /^gossip_raft_backup_kind_age_seconds\{kind="follow"\} 108\d\d$/m);
  await until('the finding', async () =>
    /the continuous backup is 3 h old/.test((await cli.run('doctor')).text),
  );
  t.regex((await cluster.send('GET', '/v1/diagnostics')).body, /the continuous backup is 3 h old/);
});

testUnless(missingRelease('0.10.0'))(
  'at a held level, and through a gateway of 0.10.0, a backup is recorded without its kind',
  async t => {
    process.env['GOSSIP_RAFT_FEATURE_LEVEL'] = String(releases['0.10.0'].featureLevel);
    t.teardown(() => delete process.env['GOSSIP_RAFT_FEATURE_LEVEL']);
    const cluster = await TestCluster.start(t, { count: 1 });
    const cli = createCliRunner(() => cluster);
    const backUp = (limit: string) =>
      cli.run('backup', join(cluster.folder, limit), '--max-age', limit, '--url', cluster.url);
    const restartGateway = async (program?: string): Promise<void> => {
      await cluster.kill('client');
      cluster.startGateway(program);
      await cluster.leader();
    };
    await backUp('1h');
    await until('the first record', async () => (await readLimits(cluster)) === 'other 3600');
    await restartGateway(buildRelease('0.10.0').main);
    t.notRegex((await backUp('2h')).text, /recorded/);
    await restartGateway();
    await until('the second record', async () => (await readLimits(cluster)) === 'other 7200');
  },
);
