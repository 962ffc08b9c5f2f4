import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import {
  isGroupAlive,
  readRecords,
} from '../../src/orchestrator/drivers/process/process-record.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/* Tests the output files of servers that run services. */

type Placement = { readonly instance: string; readonly node: string };

test("scheduling a service onto a server is recorded in each server's log, in timing CSVs and in identical JSON decision files", async t => {
  const workloads = { allow: { commands: ['sleep'] } };
  const cluster = await TestCluster.create(t, { workloads, timing: 'default' });
  const data = join(cluster.folder, 'data');
  const processes = () =>
    cluster.ids.flatMap(id => readRecords(join(data, 'services', id)).filter(isGroupAlive));
  // Kill leftover service processes instead of waiting for the agents to do it.
  t.teardown(() => {
    for (const { pid } of processes()) process.kill(-pid, 'SIGKILL');
  });
  writeFileSync(
    join(cluster.folder, '.env'),
    'GOSSIP_RAFT_LOG_PATH=decisions/\nGOSSIP_RAFT_TIME=1\n',
  );
  for (const id of cluster.ids) cluster.startServer(id);
  cluster.startGateway();
  await until('a usable driver on all servers', async () => {
    const { body } = await cluster
      .get<{ nodes: { drivers: object }[] }>('/v1/nodes')
      .catch(() => ({ body: { nodes: [] } }));
    return (
      body.nodes?.filter(({ drivers }) => JSON.stringify(drivers).includes('"usable":true'))
        .length === 3
    );
  });

  const services = { web: { command: ['sleep', '3600'], stop_grace_period: '1s' } };
  const compose = JSON.stringify({ name: 'shop', ServiceType: 'Process', services });
  const response = await cluster.send('POST', '/v1/deployments', compose);
  t.is(response.status, 200, response.body);
  const [{ instance, node }] = JSON.parse(response.body).instances as [Placement];
  const unit = join(data, 'services', node, instance, 'unit.json');
  await until('unit.json to be written', () => existsSync(unit));
  t.like(JSON.parse(readFileSync(unit, 'utf8')), { services: [{ name: 'web' }] });

  const files = (): readonly string[] =>
    cluster.ids.map(id => readFileSync(join(cluster.folder, 'decisions', `${id}.json`), 'utf8'));
  const texts = await until('identical decision files', () => {
    const all = files();
    return new Set(all).size === 1 && all[0]?.includes(instance) && all;
  });
  const [decision] = Object.values(JSON.parse(texts[0] ?? ''));
  t.like(decision, { Command: { ServiceID: instance, Type: 'Process' }, Chosen: node });

  const rows = await until('all phases', () => {
    const all = readdirSync(join(data, 'times')).flatMap(file =>
      readFileSync(join(data, 'times', file), 'utf8')
        .trimEnd()
        .split('\n')
        .slice(1),
    );
    const phases = new Set(all.map(row => row.split(',')[2]));
    return phases.size === 8 && all;
  });
  t.is(
    new Set(rows.map(row => row.split(',')[0])).size,
    1,
    'all phases have the same request number',
  );
  const resources = readFileSync(join(data, 'resources', `${node}.csv`), 'utf8');
  t.regex(resources, /^Times,Cpu,Mem\n\d{4}-\S+,[\d.]+,[\d.]+\n/);

  const message = `placed web on ${node}: new replica`;
  const isLoggedOnce = (id: string): boolean => cluster.output(id).split(message).length === 2;
  t.true(cluster.ids.every(isLoggedOnce), 'each server logs the placement once');
  // A restarted server applies the entry again, but must not log it again.
  const otherServerId = cluster.ids.find(id => id !== node) ?? '';
  await cluster.kill(otherServerId);
  cluster.startServer(otherServerId);
  await cluster.waitForHealth('GREEN');
  t.true(isLoggedOnce(otherServerId));

  t.is((await cluster.send('DELETE', '/v1/deployments/shop')).status, 200);
  await until('unit.json to be removed', () => !existsSync(unit));
});
