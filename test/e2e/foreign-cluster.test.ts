import { once } from 'node:events';
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const waitUntilGreen = (cluster: TestCluster) =>
  until('GREEN health', async () => {
    const view = await cluster.view().catch(() => undefined);
    return view?.health === 'GREEN' ? view : undefined;
  });

const waitForPut = (cluster: TestCluster) =>
  until('a successful put', async () => (await cluster.put([{ still: 'here' }])).status === 200);

async function stop(cluster: TestCluster, id: string): Promise<void> {
  const exited = once(cluster.process(id), 'exit');
  cluster.signal(id, 'SIGTERM');
  await exited;
}

test.serial(
  'two clusters with identical cluster and server names stay separate when a peer address points to the other cluster',
  async t => {
    t.timeout(120_000);
    const ours = await TestCluster.start(t);
    const theirs = await TestCluster.start(t);
    const file = join(ours.folder, 'n0.json');
    const correctConfig = readFileSync(file, 'utf8');
    const wrongConfig = JSON.parse(correctConfig);
    wrongConfig.nodes.n1.port = theirs.addressOf('n1').port;
    await stop(ours, 'n0');
    writeFileSync(file, JSON.stringify(wrongConfig));
    ours.startServer('n0');
    await until('n0 to log the cluster ID mismatch', () =>
      /the address of n1, .* now belongs to the cluster [0-9a-f-]{36}/.test(ours.output('n0')),
    );
    await until('n1 of the other cluster to log the mismatch', () =>
      /dropped a message from n0 of the cluster [0-9a-f-]{36}/.test(theirs.output('n1')),
    );
    await waitForPut(ours);
    await waitForPut(theirs);
    await stop(ours, 'n0');
    writeFileSync(file, correctConfig);
    ours.startServer('n0');
    await waitUntilGreen(ours);
    await waitUntilGreen(theirs);
    t.is((await theirs.view()).members.length, 3);
  },
);

test.serial(
  'a server with data from a previous cluster does not disrupt the new cluster',
  async t => {
    t.timeout(120_000);
    const cluster = await TestCluster.start(t);
    await waitForPut(cluster);
    await cluster.kill('n0', 'n1', 'n2');
    const [dataDirectory, oldCopy, newCopy] = ['n2', 'old', 'young'].map(name =>
      join(cluster.folder, 'data', name),
    );
    cpSync(dataDirectory ?? '', oldCopy ?? '', { recursive: true });
    for (const id of cluster.ids) {
      cluster.wipe(id);
      cluster.startServer(id);
    }
    await waitUntilGreen(cluster);
    await cluster.kill('n2');
    cpSync(dataDirectory ?? '', newCopy ?? '', { recursive: true });
    rmSync(dataDirectory ?? '', { recursive: true });
    cpSync(oldCopy ?? '', dataDirectory ?? '', { recursive: true });
    cluster.startServer('n2');
    await until('n2 to log the cluster ID mismatch', () =>
      /now belongs to the cluster [0-9a-f-]{36}/.test(cluster.output('n2')),
    );
    await waitForPut(cluster);
    await cluster.kill('n2');
    rmSync(dataDirectory ?? '', { recursive: true });
    cpSync(newCopy ?? '', dataDirectory ?? '', { recursive: true });
    cluster.startServer('n2');
    await waitUntilGreen(cluster);
    t.pass();
  },
);
