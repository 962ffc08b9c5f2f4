import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import test from 'ava';
import { ClusterClient } from '../../../src/client/cluster-client.ts';
import { parseAddress } from '../../../src/common/addresses.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { until } from '../../fixtures/until.ts';
import { createDirectory } from './support.ts';

test('a server and its service-running agent listen on the --bind address but advertise the host from the configuration file', async t => {
  const directory = createDirectory();
  const config = join(directory, 'cluster.json');
  const [port = 0, advertisedPort, http, gatewayPort] = await freePorts(4);
  const advertisedAddress = `127.0.0.2:${advertisedPort}`;
  writeFileSync(
    config,
    JSON.stringify({ nodes: { n0: advertisedAddress }, workloads: { gatewayPort } }),
  );
  const flags = [`--config=${config}`, `--bind=127.0.0.1:${port}`, `--http=${http}`];
  const server = spawn(process.execPath, ['dist/main.js', 'server', 'n0', ...flags]);
  const exited = once(server, 'exit');
  const servers = [{ id: 'n0', host: '127.0.0.1', port }];
  const client = new ClusterClient({
    clusterName: 'gossip-raft',
    servers,
    pendingMaxBytes: 1024,
    stallMs: 1000,
    connectsAtOnce: false,
  });
  t.teardown(async () => {
    client.close();
    server.kill();
    await exited;
    rmSync(directory, { recursive: true });
  });

  const agent = await until('the address of the agent', () =>
    client.query('services.nodes', {}, { consistency: 'lease' }, 5000).then(
      ({ answer }) => answer.nodes[0]?.standing?.door?.address,
      () => undefined,
    ),
  );
  t.is(parseAddress(agent).host, '127.0.0.2');
  await once(connect(parseAddress(agent).port, '127.0.0.1').end(), 'connect');
  t.is((await client.describe('n0', 5000)).config?.members[0]?.address, advertisedAddress);
  t.is((await fetch(`http://127.0.0.1:${http}/readyz`)).status, 200);
  const view = await (await fetch(`http://127.0.0.1:${http}/v1/cluster`)).json();
  t.like(view, { members: [{ address: advertisedAddress }] });
});
