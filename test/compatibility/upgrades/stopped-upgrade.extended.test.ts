import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { runCli } from '../../fixtures/cli-runner.ts';
import { awaitGreen, call } from '../../fixtures/cluster-operations.ts';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { buildRelease, missingRelease, type Release } from '../../fixtures/release-build.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { upgradeStopped } from './stopped-upgrade.ts';

const refusal = /waiting for n2 .*gossip-raft member remove/;

function cli(cluster: TestCluster, ...args: string[]) {
  const env = cluster.url.startsWith('https')
    ? { GOSSIP_RAFT_TOKEN: cluster.security.adminToken }
    : {};
  return runCli([...args, '--config', 'client.json'], { cwd: cluster.folder, env });
}

/** Writes one entry with a cluster of the release, and then upgrades it without n2. */
async function upgradeWithoutMember(
  t: ExecutionContext,
  release: Release,
  options: Parameters<typeof TestCluster.start>[1] = {},
): Promise<TestCluster> {
  const cluster = await TestCluster.start(t, options, buildRelease(release).main);
  await until('a write', async () => (await cluster.send('PUT', '/v1/kv/a', '1')).status < 300);
  await call(cluster, 'POST', '/put_all', [{ n: 1 }]);
  const isRegistered = (id: string) =>
    /registered the certificate \w+ of n2/.test(cluster.output(id));
  if (options.security) await until('the certificate of n2', () => cluster.ids.some(isRegistered));
  await upgradeStopped(cluster, ['n0', 'n1']);
  await until('the outage', async () => refusal.test((await cluster.view()).reason));
  for (const response of [await cluster.put([{}]), await cluster.get('/v1/kv/a')]) {
    t.like(response.body, { code: 'level' });
    t.regex(JSON.stringify(response.body), refusal);
  }
  t.is((await cluster.get('/readyz')).status, 503);
  return cluster;
}

async function checkServes(t: ExecutionContext, cluster: TestCluster): Promise<void> {
  await until('a read', async () => (await cluster.send('GET', '/v1/kv/a')).body === '1');
  await call(cluster, 'POST', '/put_all', [{ n: 2 }]);
  t.like(await cluster.entries(), [{ data: { n: 1 } }, { seq: 2, data: { n: 2 } }]);
}

testUnless(missingRelease('0.3.0'))(
  'an upgrade from 0.3.0 waits for its last member, and every server then takes a snapshot',
  async t => {
    const cluster = await upgradeWithoutMember(t, '0.3.0');
    cluster.startServer('n2');
    await checkServes(t, cluster);
    await awaitGreen(cluster);
    const upgraded = /the data is upgraded.*saved a snapshot/s;
    await until('the snapshots', () => cluster.ids.every(id => upgraded.test(cluster.output(id))));
  },
);

testUnless(missingRelease('0.3.0'))(
  'an upgrade from 0.3.0 completes when a member that is gone is removed',
  async t => {
    const cluster = await upgradeWithoutMember(t, '0.3.0');
    t.like(await cli(cluster, 'member', 'remove', 'n2'), { code: 0 });
    await checkServes(t, cluster);
  },
);

testUnless(missingRelease('0.9.0'))(
  'a secured cluster of 0.9.0 lets only an admin remove a member that is gone, and audits it',
  async t => {
    const cluster = await upgradeWithoutMember(t, '0.9.0', { security: 'require' });
    const remove = ['member', 'remove', 'n2'];
    const anonymous = await runCli([...remove, '--config', 'client.json'], { cwd: cluster.folder });
    t.not(anonymous.code, 0);
    t.like(await cli(cluster, ...remove), { code: 0 });
    await checkServes(t, cluster);
    t.regex((await cli(cluster, 'audit')).stdout, /user admin .*MEMBERS remove n2/);
    await until('the revocation', () =>
      cluster.ids.some(id => /revoked the certificate \w+ of n2/.test(cluster.output(id))),
    );
  },
);

testUnless(missingRelease('0.9.0'))(
  'a rolling upgrade from 0.9.0 is RED after its first server, and doctor says to upgrade all',
  async t => {
    const cluster = await TestCluster.start(t, {}, buildRelease('0.9.0').main);
    await call(cluster, 'POST', '/put_all', [{ n: 1 }]);
    const leader = await cluster.leader();
    const [follower = ''] = cluster.ids.filter(id => id !== leader);
    await cluster.kill(follower);
    cluster.startServer(follower);
    const isRed = async () => /RED: .*being upgraded/.test((await cli(cluster, 'status')).stdout);
    await until('the outage', isRed);
    const { stdout } = await cli(cluster, 'doctor');
    t.regex(stdout, /Stop the servers of the old release/);
    t.notRegex(stdout, /older servers one at a time/);
  },
);

testUnless(missingRelease('0.9.0'))(
  'a hold below level 18 is refused for old data, which its release still opens, and is harmless later',
  async t => {
    const { main } = buildRelease('0.9.0');
    const cluster = await TestCluster.start(t, { count: 1 }, main);
    const hold = (text: string): void => writeFileSync(join(cluster.folder, '.env'), text);
    await call(cluster, 'POST', '/put_all', [{ n: 1 }]);
    await cluster.kill('n0');
    hold('GOSSIP_RAFT_FEATURE_LEVEL=17\n');
    cluster.startServer('n0');
    t.is(await cluster.waitForExit('n0'), 1);
    t.regex(cluster.output('n0'), /GOSSIP_RAFT_FEATURE_LEVEL is 17, but .* only level 18/);
    cluster.startServer('n0', [], main);
    await until('a write', async () => (await cluster.send('PUT', '/v1/kv/a', '1')).status < 300);

    hold('');
    await upgradeStopped(cluster);
    await until('the upgrade', () => cluster.output('n0').includes('the data is upgraded'));
    hold('GOSSIP_RAFT_FEATURE_LEVEL=17\n');
    await upgradeStopped(cluster);
    await checkServes(t, cluster);
    t.like((await cluster.view()).conditions, [{ code: 'featureLevelPassed' }]);
  },
);
