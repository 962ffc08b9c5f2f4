import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { freePorts } from '../fixtures/free-ports.ts';
import { fetchBody, PortProber } from '../fixtures/port-prober.ts';
import { createProcessUnit, ServiceCluster } from '../fixtures/service-cluster.ts';
import { until } from '../fixtures/until.ts';

/* Tests the service proxy: published ports keep working through moves and failures. */

const run = promisify(execFile);
const main = 'dist/main.js';

/** The servers that listen on the published port of the deployment. */
async function listeningNodes({ cluster }: ServiceCluster): Promise<readonly string[]> {
  type Body = { readonly published: readonly { readonly nodes: readonly string[] }[] };
  const { body } = await cluster.get<Body>('/v1/deployments/shop');
  return body.published[0]?.nodes ?? [];
}

async function follow(url: string): Promise<() => string> {
  const [response] = (await once(get(url), 'response')) as [IncomingMessage];
  let text = '';
  response.on('error', () => undefined);
  response.on('data', chunk => {
    text += chunk;
  });
  return () => text;
}

test("no connection to a service's published port fails while the service moves between servers, and its logs stay readable", async t => {
  const fleet = await ServiceCluster.start(t);
  const { cluster } = fleet;
  const [port = 0] = await freePorts(1);
  const logs = `${cluster.url}/v1/deployments/shop/logs`;
  t.is((await fetch(logs)).status, 404);
  t.like(await fleet.deploy('shop', createProcessUnit('web', { port })), { type: 'done' });
  const [first] = await fleet.waitForHealthy(1);
  if (first === undefined) return t.fail();
  const receivedLogs = await follow(`${logs}?follow=true`);
  const probes = new PortProber(port);
  await until(
    'a response on the published port',
    () => probes.lastResponse === String(first.epoch),
  );
  const second = await fleet.move(first);
  const [holder = ''] = await until('one node to listen on the port', async () => {
    const nodes = await listeningNodes(fleet);
    return nodes.length === 1 && nodes;
  });
  const destination = cluster.ids.find(id => id !== holder && id !== second.node);
  const third = await fleet.move(second, destination);
  for (const { id } of [second, third]) {
    await until(`log output from ${id}`, () => receivedLogs().includes(`\n${id} | served /`));
  }
  const oldLogs = await (await fetch(`${logs}?instance=${first.id}&service=web&tail=1`)).text();
  t.is(oldLogs, 'served /\n', 'the logs of a removed instance are readable');
  const flags = ['--config', join(cluster.folder, 'client.json'), '--tail', '1'];
  const { stdout } = await run(process.execPath, [main, 'service', 'logs', 'shop', ...flags]);
  t.is(stdout.match(/^\w+-\w+-\d+ \| served \/$/gm)?.length, 3, stdout);

  // The agent keeps the port open after its server is killed, and still follows moves.
  await cluster.kill(holder);
  await cluster.leader();
  const survivor = cluster.ids.find(id => id !== holder && id !== third.node);
  const fourth = await fleet.move(third, survivor);
  await until(
    'a response from the new instance',
    () => probes.lastResponse === String(fourth.epoch),
  );
  await probes.stop();
  t.deepEqual(probes.failures, []);
  t.true(probes.latenciesMs.length > 100, `${probes.latenciesMs.length} connections`);

  const agent = join(cluster.folder, 'data', 'services', holder, 'agent.json');
  process.kill(JSON.parse(readFileSync(agent, 'utf8')).pid, 'SIGKILL');
  const responseBody = await until('another agent to take over the port', () =>
    fetchBody(port).catch(() => undefined),
  );
  t.is(responseBody, String(fourth.epoch));
});
