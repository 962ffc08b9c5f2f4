import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { freePorts } from '../fixtures/free-ports.ts';
import { LocalCluster } from '../fixtures/local-cluster.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/** Longer than the election timeout of the fast profile. */
const silenceMs = 1000;

test.serial(
  'removing a server from the configuration file is rejected while no live majority would remain, and applied once one would',
  async t => {
    const cluster = await TestCluster.start(t, { timing: 'fast' });
    await cluster.waitForHealth('GREEN');
    await cluster.kill('n2');
    await until('n2 to be seen as down', async () => {
      const { members } = await cluster.view();
      return (members.find(({ id }) => id === 'n2')?.age_ms ?? 0) > silenceMs;
    });
    // With n2 down, a cluster of n0 and n2 would have no majority.
    await cluster.planMembers(['n0', 'n2']);
    cluster.writeConfigFiles('n0');
    const change = await until('the rejection', async () => {
      const { changes } = await cluster.view();
      return changes.find(text => text.includes('removal of n1: rejected'));
    });
    t.regex(
      change,
      /the configuration file requests removal of n1: rejected, there would be no majority/,
    );
    cluster.startServer('n2');
    await cluster.waitForMembership();
    t.is(
      cluster.output('n0').match(/removal of n1: rejected/g)?.length,
      1,
      'the rejection is logged once',
    );
  },
);

test.serial(
  "changing the leader's configured address to one it cannot listen on is rejected and can be reverted",
  async t => {
    const cluster = await TestCluster.start(t, { timing: 'default' });
    const leader = await cluster.leader();
    const paths = [...cluster.ids, 'client'].map(id => join(cluster.folder, `${id}.json`));
    const originalFiles = paths.map(path => readFileSync(path, 'utf8'));
    for (const [index, path] of paths.entries()) {
      const document = JSON.parse(originalFiles[index] ?? '');
      // The gateway already uses this port.
      document.nodes[leader].port = cluster.gatewayPort;
      writeFileSync(path, JSON.stringify(document));
    }
    await until('the rejection', () =>
      cluster.output(leader).includes(`the leader ${leader} cannot listen on`),
    );
    for (const [index, path] of paths.entries()) writeFileSync(path, originalFiles[index] ?? '');
    const isWriteAccepted = async (): Promise<boolean> => {
      return (await cluster.put([{ text: 'x' }])).status === 200;
    };
    t.true(await until('a successful write', isWriteAccepted));
  },
);

test.serial(
  'a running server warns about configuration edits that are inconsistent or need a restart',
  async t => {
    const cluster = await TestCluster.start(t, { count: 1 });
    const path = join(cluster.folder, 'n0.json');
    const document = JSON.parse(readFileSync(path, 'utf8'));
    writeFileSync(path, JSON.stringify({ ...document, timing: 'wan', num_nodes: 3 }));
    await until('the num_nodes warning', () => cluster.output('n0').includes('num_nodes is 3'));
    t.regex(cluster.output('n0'), /changed timing, which takes effect after a restart/);
    writeFileSync(path, JSON.stringify({ ...document, clusterName: 'other' }));
    await until('the clusterName warning', () =>
      /changed clusterName,.* reject its data directory, which belongs to "gossip-raft"/.test(
        cluster.output('n0'),
      ),
    );
  },
);

test.serial(
  'a server removed from the configuration file rejoins when it is added back',
  async t => {
    const [port = 0] = await freePorts(1);
    const cluster = await LocalCluster.start(t, '--port', String(port));
    await cluster.waitForOutput(/ready in/);
    const path = join(cluster.folder, 'cluster-configuration.json');
    const url = `http://127.0.0.1:${port}`;
    const set = (value: string): Promise<Response> =>
      fetch(`${url}/v1/kv/key`, {
        method: 'PUT',
        body: value,
        headers: { 'content-type': 'text/plain' },
      });
    t.true((await set('before')).ok);
    const document = JSON.parse(readFileSync(path, 'utf8'));
    const { n2: _, ...rest } = document.nodes;
    writeFileSync(path, JSON.stringify({ ...document, nodes: rest }));
    await cluster.waitForOutput(/n2 {2}this server was removed from the cluster/);
    await cluster.waitForOutput(/n2 {2}stopped/);
    // n2 can remove itself before the others poll the file, and they would then see no edit at all.
    await cluster.waitForOutput(/n[01] {2}the cluster accepted .*: removal of n2/);
    t.true((await set('meanwhile')).ok);
    writeFileSync(path, JSON.stringify(document));
    await cluster.waitForOutput(/n2 is now a voter/);
    const value = await until('n2 to catch up', async () => {
      const response = await fetch(`${url}/v1/kv/key?consistency=local&server=n2`);
      const text = await response.text();
      return response.ok && text === 'meanwhile' ? text : undefined;
    });
    t.is(value, 'meanwhile');
  },
);
