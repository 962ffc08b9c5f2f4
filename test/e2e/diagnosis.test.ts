import test from 'ava';
import type { DiagnosticsBody } from '../../src/api/cluster/diagnostics-body.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/* Tests that `doctor` names the cause and the command after a lost volume or a resize by restart. */

const diagnose = async (cluster: TestCluster) =>
  (await cluster.get<DiagnosticsBody>('/v1/diagnostics')).body.findings;

/** Waits until the findings have exactly these codes. */
const waitForFindings = (cluster: TestCluster, ...codes: string[]) =>
  until(`the findings ${codes}`, async () => {
    const findings = await diagnose(cluster);
    return findings.map(({ code }) => code).join() === codes.join() && findings;
  });

for (const situation of ['without security', 'with its certificate', 'with a new certificate']) {
  test.serial(
    `a member that returns with an empty directory is diagnosed ${situation}`,
    async t => {
      const isSecured = situation !== 'without security';
      const cluster = await TestCluster.start(t, isSecured ? { security: 'require' } : {});
      const leader = await cluster.leader();
      const [id = ''] = cluster.ids.filter(other => other !== leader);
      const registration = new RegExp(`registered the certificate \\w+ of ${id}`);
      await until(
        'the registration',
        () => !isSecured || registration.test(cluster.output(leader)),
      );
      await cluster.kill(id);
      cluster.wipe(id);
      if (situation === 'with a new certificate')
        await cluster.security.issue({ kind: 'server', name: id });
      cluster.startServer(id);
      t.like(await waitForFindings(cluster, 'wrongDataDirectory'), [
        {
          severity: 'error',
          servers: [id],
          cause: `${id} started with another data directory than the one it is registered with`,
          remedy: `Mount its disk, or run "gossip-raft member replace ${id}".`,
        },
      ]);
      t.like(await cluster.view(), {
        health: 'YELLOW',
        reason: `${id} is not participating (unexpected data directory)`,
        survives: 0,
      });
      await cluster.kill(id);
      await waitForFindings(cluster, 'serverUnreachable');
    },
  );
}

test.serial('after restarts with another server list, doctor names the member command', async t => {
  const cluster = await TestCluster.start(t);
  const restartWith = async (...ids: string[]): Promise<void> => {
    await cluster.kill('n0', 'n1');
    await cluster.planMembers(ids);
    cluster.writeConfigFiles('n0', 'n1');
    for (const id of ['n0', 'n1']) cluster.startServer(id);
  };
  await cluster.waitForHealth('GREEN');
  await cluster.kill('n2');
  await restartWith('n0', 'n1');
  for (const { remedy } of await waitForFindings(
    cluster,
    'serverUnreachable',
    'serverListOutdated',
  ))
    t.regex(remedy, /^If [^.]*, run "gossip-raft member remove n2"\./);
  t.is((await cluster.send('DELETE', '/v1/members/n2')).status, 202);
  await waitForFindings(cluster);

  cluster.nonVoters.add('n1');
  await restartWith('n0', 'n1', 'n3');
  const [finding] = await waitForFindings(cluster, 'serverListOutdated');
  t.regex(
    finding?.remedy ?? '',
    /run "gossip-raft member add n3", then "gossip-raft member demote n1"\./,
  );
});
