import { join } from 'node:path';
import test from 'ava';
import { runCli } from '../fixtures/cli-runner.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';

for (const flag of ['--config', '--url']) {
  test.serial(`a hung member does not stop changes of the cluster with ${flag}`, async t => {
    const cluster = await TestCluster.start(t);
    const target = flag === '--url' ? cluster.url : join(cluster.folder, 'client.json');
    const leader = await cluster.leader();
    const [hung = '', other] = cluster.ids.filter(id => id !== leader);
    cluster.signal(hung, 'SIGSTOP');
    await cluster.waitForHealth('YELLOW');
    for (const line of [
      `leader transfer ${other}`,
      `member replace ${hung} --no-wait`,
      `member remove ${hung}`,
      `member demote ${leader}`,
    ]) {
      t.like(await runCli([...line.split(' '), flag, target]), { code: 0, stderr: '' }, line);
    }
    const { members = [] } = await cluster.view();
    t.deepEqual(Object.fromEntries(members.map(({ id, standing }) => [id, standing])), {
      [leader]: 'nonVoter',
      [`${other}`]: 'voter',
    });
  });
}

test.serial('a change that a hung gateway does not answer may still take effect', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  cluster.signal('client', 'SIGSTOP');
  const { code, stderr } = await runCli(['member', 'remove', 'n0', '--url', cluster.url]);
  t.is(code, 1);
  t.regex(stderr, /no response from the gateway [^;]*; the request may still take effect\n$/);
});
