import { resolve } from 'node:path';
import type * as ClientSdk from '../../../src/sdk/client.ts';
import type * as JobsSdk from '../../../src/sdk/jobs/index.ts';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { loadSdk, startServers } from '../stores.ts';
import { requestTimeoutMs } from '../target.ts';

/** Every name in the benchmark starts with this, and a secured cluster's token allows no other. */
export const prefix = 'app-';

const grants = [
  ...['keys', 'journal', 'locks'].flatMap(kind => [`${kind}:read:`, `${kind}:write:`]),
  ...['locks:write:consumers:', 'queues:submit:', 'queues:work:', 'queues:manage:'],
].map(grant => grant + prefix);

export type Build = Awaited<ReturnType<typeof startBuild>>;

/** Starts three servers of the built checkout in `folder`, and connects its SDK to them. */
export async function startBuild(
  scope: TeardownScope,
  name: string,
  folder: string,
  isSecured: boolean,
) {
  const { createClient, connect } = await loadSdk<typeof ClientSdk>(folder, 'client.js');
  const jobs = await loadSdk<typeof JobsSdk>(folder, 'jobs/index.js');
  const program = resolve(folder, 'dist/main.js');
  const servers = await startServers(scope, program, {
    hasEtcdApi: true,
    grants: isSecured ? grants : undefined,
  });
  const { endpoints, config, access } = servers;
  const credentials = access && { token: access.token, ca: access.ca };
  const timeoutMs = requestTimeoutMs;
  const clients = {
    HTTP: createClient({ endpoints, timeoutMs, ...credentials }),
    gRPC: createClient({ cluster: connect({ config, ...credentials }), timeoutMs }),
  };
  for (const client of Object.values(clients)) scope.teardown(() => client.close());
  return { ...servers, name, program, clients, jobs };
}
