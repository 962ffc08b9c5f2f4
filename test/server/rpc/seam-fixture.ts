import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterClient } from '../../../src/client/cluster-client.ts';
import { createCheckedClient } from '../../../src/client/create-client.ts';
import { loadConfiguration } from '../../../src/config/load-configuration.ts';
import { getServerContext, type ServerContext } from '../../../src/server/core/server-context.ts';
import { createLocalServer } from '../../../src/server/rpc/local-server.ts';
import { runServer } from '../../../src/server/run-server.ts';
import { putKey, txn } from '../../fixtures/commands.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { createScratchFolder } from '../../security/scratch.ts';

export const timeoutMs = 60_000;

export type Seam = {
  readonly context: ServerContext;
  /** A client that calls the server through the seam. */
  readonly local: ClusterClient;
  readonly remote: ClusterClient;
};

/** Starts a server in this process, in which the key `key` has the value `value`. */
export async function startSeam(scope: TeardownScope): Promise<Seam> {
  const folder = createScratchFolder(scope);
  const path = join(folder, 'cluster.json');
  const [port] = await freePorts(1);
  writeFileSync(path, JSON.stringify({ nodes: { n0: { host: '127.0.0.1', port } } }));
  const configuration = loadConfiguration(path, {});
  const server = await runServer({ nodeId: 'n0', configuration, dataRoot: folder });
  scope.teardown(() => server.stop());
  const context = getServerContext(server);
  const local = createCheckedClient(
    configuration,
    { connectsAtOnce: false },
    createLocalServer(context),
  );
  const remote = createCheckedClient(configuration, { connectsAtOnce: false });
  for (const client of [local, remote]) scope.teardown(() => client.close());
  await local.transact(txn(putKey('key', 'value')), { timeoutMs });
  const addresses = [...context.callers].map(({ address }) => address);
  assert.ok(addresses.includes('127.0.0.1:0'), 'the write has used the network');
  return { context, local, remote };
}
