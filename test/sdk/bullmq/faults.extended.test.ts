import { join } from 'node:path';
import test from 'ava';
import { createBackendFactory } from '../../../src/sdk/bullmq/index.ts';
import { createClient } from '../../../src/sdk/client.ts';
import { connect } from '../../../src/sdk/connect.ts';
import { startCluster } from '../../../src/testing/index.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { SecuredGateway } from '../../gateway/auth/secured-gateway.ts';
import { createGate } from '../jobs/queue-fixture.ts';
import { BullFixture } from './fixture.ts';

test.serial(
  'every job is added once, runs once and is reported once, while the leader is killed',
  async t => {
    const cluster = await startCluster();
    t.teardown(() => cluster.stop());
    const clients = [
      createClient({ endpoints: cluster.endpoints }),
      createClient({ cluster: connect({ config: cluster.config }) }),
    ];
    for (const client of clients) t.teardown(() => client.close());
    const count = 300;
    const midway = createGate();

    const runs = clients.map(async client => {
      const fixture = new BullFixture(t, client);
      const [started, reported] = [[], []] as [number[], number[]];
      (await fixture.listen()).on('completed', ({ returnvalue }) =>
        reported.push(Number(returnvalue)),
      );
      fixture.work(
        async ({ data }) => {
          if (started.push(data) === count / 3) midway.open();
          return data;
        },
        { concurrency: 5 },
      );
      for (let data = 0; data < count; data += 1) await fixture.queue.add('any', data);
      await until('all events', () => reported.length >= count);
      return [started, reported].map(list => list.toSorted((a, b) => a - b));
    });
    await midway.opened;
    await cluster.killLeader();

    const all = Array.from({ length: count }, (_, data) => data);
    t.deepEqual(await Promise.all(runs), [
      [all, all],
      [all, all],
    ]);
  },
);

test.serial("a token's grants limit the backend to their queues and actions", async t => {
  const scope = new TeardownScope();
  t.teardown(() => scope.end());
  const gateway = new SecuredGateway(
    await TestCluster.start(scope, { count: 1, security: 'require' }),
  );
  await gateway.waitUntilReady();
  const { url, folder, security } = gateway.cluster;
  const { token } = await gateway.addUserWithGrants('queues:submit:bull-', 'queues:work:bull-');
  const config = join(folder, 'client.json');
  const clients = [
    createClient({ endpoints: [url], token, ca: security.ca }),
    createClient({ cluster: connect({ config, token, ca: security.ca }) }),
  ];

  for (const client of clients) {
    t.teardown(() => client.close());
    const fixture = new BullFixture(t, client);
    const { queue } = fixture;
    const events = await fixture.listen();
    fixture.work(async () => 'ran');
    const denied = { code: 'permissionDenied' };
    const [job] = await Promise.all([
      queue.add('any', {}),
      t.throwsAsync(fixture.createQueue('other').add('any', {}), denied),
      t.throwsAsync(queue.add('any', {}, { parent: { queue: 'bull:other', id: '1' } }), denied),
      t.throwsAsync(queue.pause(), denied),
      t.throwsAsync(fixture.createQueue('other').getJob('1'), denied),
    ]);
    t.is(await job.waitUntilFinished(events), 'ran');
  }
});

test.serial('a worker that closes during an outage leaves no request running', async t => {
  const cluster = await startCluster({ servers: 1 });
  t.teardown(() => cluster.stop());
  const worker = new BullFixture(t, cluster.endpoints[0] as string).work(null);
  await worker.waitUntilReady();
  await cluster.stop();
  const fetching = t.throwsAsync(worker.getNextJob('token', { block: false }));

  await worker.close(true);

  // A request that had run to its time limit would have a `code`.
  t.like(await fetching, { name: 'ConnectionClosedError', code: undefined });
});

test('createBackendFactory rejects anything but a client or a gateway URL, without quoting it', t => {
  for (const cluster of [undefined, { host: 'localhost' }, 'redis://user:secret@localhost']) {
    const { message } = t.throws(() => createBackendFactory(cluster as never), {
      code: 'invalidArgument',
    });
    t.regex(message, /expected a client from createClient/);
    t.notRegex(message, /secret/);
  }
});
