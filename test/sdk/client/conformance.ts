import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { type Client, connect, createClient } from '../../../src/sdk/client.ts';
import type { TestCluster } from '../../fixtures/test-cluster.ts';

export const transports = ['http', 'grpc'] as const;
export type TransportName = (typeof transports)[number];

export type ConformanceContext = {
  readonly client: Client;
  /** Creates another client, which is closed after the case. */
  readonly open: () => Client;
  /** A name that no other case uses. It has a slash, a space and a non-ASCII character. */
  readonly name: string;
  readonly cluster: TestCluster;
};

/** A behaviour that both transports must show, on an open and on a secured cluster. */
export type ConformanceCase = {
  readonly title: string;
  readonly run: (context: ConformanceContext) => Promise<void>;
};

/** Opens a client with the given token, or as the admin if the cluster is secured. */
export function openClient(cluster: TestCluster, transport: TransportName, token?: string): Client {
  const access = cluster.url.startsWith('https')
    ? { token: token ?? cluster.security.adminToken, ca: cluster.security.ca }
    : {};
  const config = join(cluster.folder, 'client.json');
  return createClient({
    timeoutMs: 60_000,
    ...(transport === 'http'
      ? { endpoints: [cluster.url], ...access }
      : { cluster: connect({ config, ...access }) }),
  });
}

export async function runCase(
  { run }: ConformanceCase,
  cluster: TestCluster,
  transport: TransportName,
): Promise<void> {
  const clients: Client[] = [];
  const open = (): Client => {
    const client = openClient(cluster, transport);
    clients.push(client);
    return client;
  };
  try {
    await run({ client: open(), open, name: `${randomUUID()}/ü +`, cluster });
  } finally {
    await Promise.all(clients.map(client => client.close()));
  }
}
