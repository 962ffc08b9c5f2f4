import test from 'ava';
import { createProcessUnit, ServiceCluster, serverProgram } from '../fixtures/service-cluster.ts';
import { until } from '../fixtures/until.ts';

/* Tests services that run as processes on real servers. */

const timeoutMs = 60_000;

test.serial(
  'service replicas are placed on different servers, and are rescheduled without duplicates when a server is killed',
  async t => {
    const fleet = await ServiceCluster.start(t);
    const { cluster } = fleet;
    t.like(await fleet.deploy('shop', createProcessUnit('web', { replicas: 3 })), { type: 'done' });
    const instancesBefore = await fleet.waitForHealthy(3);
    t.is(
      new Set(instancesBefore.map(instance => instance.node)).size,
      3,
      'one instance per server',
    );
    for (const { addresses, epoch } of instancesBefore) {
      const [{ address = '' } = {}] = addresses;
      t.is(await (await fetch(`http://${address}`)).text(), String(epoch));
    }
    const leader = await cluster.leader();
    await cluster.kill(leader);
    const instancesAfter = await until(
      'the instances to be rescheduled',
      async () => {
        const instances = await fleet.waitForHealthy(3);
        return instances.every(instance => instance.node !== leader) && instances;
      },
      timeoutMs,
    );
    const runningEpochs = fleet.processes().map(({ epoch }) => epoch);
    t.deepEqual(
      runningEpochs.sort((a, b) => a - b),
      instancesAfter.map(({ epoch }) => epoch).sort((a, b) => a - b),
    );
    await fleet.transact({ op: 'services.remove', name: 'shop', by: 'somebody' });
    await until('all processes to exit', () => fleet.processes().length === 0);
  },
);

test.serial("a member's services move to other servers before the member is removed", async t => {
  const fleet = await ServiceCluster.start(t);
  t.like(await fleet.deploy('shop', createProcessUnit('web')), { type: 'done' });
  const [{ node = '' } = {}] = await fleet.waitForHealthy(1);
  // The request waits for the drain, and may time out on a busy machine.
  const remove = () => fleet.cluster.send('DELETE', `/v1/members/${node}`);
  await until('the removal to be accepted', async () => (await remove()).status === 202, timeoutMs);
  const instances = await fleet.instances();
  t.true(instances.some(instance => instance.state === 'healthy' && instance.node !== node));
});

test.serial(
  "sending a Compose file to a follower's TCP deployment port starts the services that it defines",
  async t => {
    const fleet = await ServiceCluster.start(t);
    const { cluster } = fleet;
    const leader = await cluster.leader();
    const follower = cluster.ids.find(id => id !== leader) ?? '';
    const file = `ServiceType: Process

version: "3.8"
services:
  web:
    command: [${process.execPath}, -e, ${JSON.stringify(serverProgram)}]
    expose: [80]
    depends_on: [store]
    stop_grace_period: 500ms
  store:
    command: [${process.execPath}, -e, ${JSON.stringify(serverProgram)}]
    expose: [5432]
    stop_grace_period: 500ms
`;
    const [web = '', store = '', warning] = (await fleet.sendCompose(follower, file)).split('\n');
    t.regex(web, /^accepted web [a-z]+-[a-z]+-\d+ -> n\d \(load \d+\)$/);
    t.is(store, web.replace('web', 'store'), 'dependent services share an instance');
    t.is(warning, 'warning: "version" is ignored: the Compose format is no longer versioned');
    const [instance] = await fleet.waitForHealthy(1);
    t.is(instance?.addresses.length, 2);
    t.is(fleet.processes().length, 2);
    const redeployReply = await fleet.sendCompose(leader, file);
    t.true(
      redeployReply.startsWith(web.replace(/\(load.*/, '')),
      'redeploying keeps the placement',
    );
    t.regex(
      await fleet.sendCompose(leader, 'services: {}'),
      /^rejected: .*expected at least one service/,
    );
    await fleet.transact({ op: 'services.remove', name: 'web-store', by: 'somebody' });
    await until('all processes to exit', () => fleet.processes().length === 0);
  },
);
