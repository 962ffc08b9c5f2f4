import assert from 'node:assert/strict';
import dns from 'node:dns';
import { readdirSync, writeFileSync } from 'node:fs';
import { isIPv6 } from 'node:net';
import { join } from 'node:path';
import {
  type LoadedConfiguration,
  loadConfiguration,
} from '../../src/config/load-configuration.ts';
import { startEtcd } from '../../src/etcd/start-etcd.ts';
import { runGateway } from '../../src/gateway/run-gateway.ts';
import { DeploymentListener } from '../../src/gateway/services/tcp-listener.ts';
import { InstanceLogs } from '../../src/orchestrator/logs/instance-logs.ts';
import { AgentServer } from '../../src/orchestrator/proxy/agent-server.ts';
import { CredentialStore } from '../../src/security/credential-store.ts';
import { checkListenHost } from '../../src/security/listen-check.ts';
import { runServer } from '../../src/server/run-server.ts';
import { startGrpcServer } from '../../src/transport/grpc/grpc-server.ts';
import type { Case } from '../fixtures/cases.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { createScratchFolder } from './scratch.ts';

export const bothWaysPattern = /gossip-raft security init.*"security": \{"mode": "off"\}/;
const refusal = { name: 'StartupError', message: bothWaysPattern };
const host = '0.0.0.0';

type Setup = {
  readonly scope: TeardownScope;
  readonly folder: string;
  readonly configuration: LoadedConfiguration;
  readonly credentials: CredentialStore;
};

/** Runs a case with a configuration that has no `security` section. */
const listenCase = (title: string, run: (setup: Setup) => Promise<void>): Case => ({
  title,
  run: async () => {
    const scope = new TeardownScope();
    const folder = createScratchFolder(scope);
    const path = join(folder, 'cluster.json');
    const [port] = await freePorts(1);
    writeFileSync(path, JSON.stringify({ nodes: { n0: { host: 'localhost', port } } }));
    const configuration = loadConfiguration(path, {});
    const credentials = new CredentialStore(configuration);
    scope.teardown(() => credentials.close());
    await run({ scope, folder, configuration, credentials }).finally(() => scope.end());
  },
});

const unused = (): never => assert.fail('the listener served a request');

/** Opens each listener on all interfaces, and closes it at the end of the case. */
const listeners: Readonly<Record<string, (setup: Setup) => Promise<void>>> = {
  'the gRPC port': async ({ scope, credentials }) => {
    const server = await startGrpcServer({ host, port: 0 }, [], { credentials });
    scope.teardown(() => server.close());
  },
  runGateway: async ({ scope, configuration }) => {
    const gateway = await runGateway({ configuration, host, port: 0 });
    scope.teardown(() => gateway.stop());
  },
  'the etcd port': async ({ scope, configuration, folder }) => {
    const server = await runServer({ nodeId: 'n0', configuration, dataRoot: folder });
    scope.teardown(() => server.stop());
    await (await startEtcd(server, { configuration, host, port: 0 })).stop();
  },
  'the deployment port': async ({ credentials }) => {
    const handlers = { authorize: unused, isComplete: unused, handle: unused };
    const options = { host, port: 0, token: 'a-token-is-no-substitute', credentials };
    (await DeploymentListener.open({ ...options, ...handlers })).close();
  },
  "the agent's port": async ({ folder, credentials }) => {
    const checks = {
      authorizeLogs: unused,
      authorizeExec: unused,
      isMember: unused,
      listRevokedSerials: unused,
    };
    const server = await AgentServer.start({
      ...{ host: '127.0.0.1', bindHost: host, logs: new InstanceLogs(folder) },
      ...{ isLocalInstance: unused, security: { credentials, ...checks } },
    });
    server.close();
  },
};

/** Checks a name for which the resolver returns the addresses. */
async function checkName(...addresses: readonly string[]): Promise<string> {
  const { lookup } = dns.promises;
  const found = addresses.map(address => ({ address, family: isIPv6(address) ? 6 : 4 }));
  Object.assign(dns.promises, {
    lookup: async () => (found.length > 0 ? found : Promise.reject(new Error('unknown'))),
  });
  const result = checkListenHost({}, 'the port', 'raft.test');
  Object.assign(dns.promises, { lookup });
  return await result;
}

export const listenCases: readonly Case[] = [
  ...Object.entries(listeners).map(([name, open]) =>
    listenCase(`${name} refuses all interfaces without a security section`, setup =>
      assert.rejects(open(setup), refusal),
    ),
  ),
  listenCase('a refused runServer writes nothing', async ({ scope, configuration, folder }) => {
    const options = { nodeId: 'n0', configuration, dataRoot: folder, settings: { bind: { host } } };
    const start = runServer(options).then(server => scope.teardown(() => server.stop()));
    await assert.rejects(start, refusal);
    assert.deepEqual(readdirSync(folder), ['cluster.json']);
  }),
  listenCase('a section that is added to the file applies to later listeners', async setup => {
    const { configuration, credentials } = setup;
    const { path, nodes } = configuration;
    writeFileSync(path, JSON.stringify({ nodes, security: { mode: 'off' } }));
    credentials.reload();
    assert.equal(await checkListenHost(credentials.source, 'the port', host), host);
  }),
  {
    title: 'only loopback addresses pass the check of a listener, in any spelling',
    run: async () => {
      const loopback = ['127.0.0.1', '127.8.9.10', '::1', '0:0:0:0:0:0:0:1', '::ffff:127.0.0.1'];
      for (const address of loopback)
        assert.equal(await checkListenHost({}, 'the port', address), address);
      assert.equal(await checkListenHost({}, 'the port', 'localhost'), '127.0.0.1');
      const wildcards = ['0.0.0.0', '::', '0::0', '::ffff:0.0.0.0', ''];
      for (const address of [...wildcards, '10.0.0.1', 'fd00::1', '::ffff:10.0.0.1', 'fe80::1%lo'])
        await assert.rejects(checkListenHost({}, 'the port', address), refusal, address);
    },
  },
  {
    title: 'a host name passes only if all of its addresses do, and the listener gets the first',
    run: async () => {
      assert.equal(await checkName('127.0.1.1', '::1'), '127.0.1.1');
      await assert.rejects(checkName('127.0.0.1', '10.0.0.1'), /raft\.test \(10\.0\.0\.1\)/);
      await assert.rejects(checkName(), /host name is unknown/);
    },
  },
];
