import { setTimeout as wait } from 'node:timers/promises';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../../fixtures/release-build.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { openClient, transports } from '../../sdk/client/conformance.ts';
import { startOrderedAppends } from '../../sdk/client/ordered-appends.ts';
import { range } from '../../sdk/client/streams.ts';

testUnless(missingRelease('0.7.0'))(
  'writes fall back to their form for 0.7.0 even if the leader dies before it refuses them',
  async t => {
    const { main } = buildRelease('0.7.0');
    const cluster = await TestCluster.create(t, { timing: 'default' });
    for (const id of cluster.ids) cluster.startServer(id, [], main);
    cluster.startGateway();
    await cluster.waitForHealth('GREEN');
    const clients = transports.map(transport => openClient(cluster, transport));
    for (const client of clients) {
      t.teardown(() => client.close());
      await client.kv.put('count', '1');
    }

    const leader = await cluster.leader();
    cluster.signal(leader, 'SIGSTOP');
    const appends = clients.map((client, index) => startOrderedAppends(client, `s${index}`));
    for (const { burst } of appends) burst(20);
    const results = Promise.all([
      Promise.all(range(20).map(async n => (await cluster.put([{ n }])).status)),
      ...clients.map(client =>
        client.transaction({
          compare: [{ key: 'count', is: '<', value: 2 }],
          success: [{ op: 'put', key: 'isLow', value: 'yes' }],
        }),
      ),
    ]);
    await wait(200);
    cluster.signal(leader, 'SIGKILL');

    const [[statuses, ...transactions]] = await Promise.all([
      results,
      ...appends.map(({ stop }) => stop()),
    ]);
    t.deepEqual(new Set(statuses), new Set([200]));
    for (const { succeeded } of transactions) t.true(succeeded);
  },
);
