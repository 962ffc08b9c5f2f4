import { randomInt, randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { DetailedStatusBody } from '../../src/api/cluster/status-body.ts';
import { mainPath, nodeFlags } from '../../src/launcher/node-command.ts';
import { TestSecurity } from '../fixtures/test-security.ts';
import { until } from '../fixtures/until.ts';
import { type Access, callJson, createSender, type Send } from './http.ts';
import { type Host, Network, type RoundTrips, type Scope } from './network.ts';

export const [peerPort, clientPort] = [7051, 8000];

export type RegionalServer = Host & {
  readonly url: string;
  /** Sends a request to the server's gateway, from the server's own site. */
  readonly send: Send;
  start(main?: string): void;
};

export type ClusterLayout = {
  /** The site of each server. A capital letter makes it a non-voter. */
  readonly sites: string;
  readonly roundTrips: RoundTrips;
  readonly settings?: object;
  readonly isSecure?: boolean;
  /** The command-line program of the first servers. Defaults to this build's. */
  readonly main?: string;
};

/** Returns about 200 bytes of typical JSON. */
export const createEvent = (): object => ({
  ...{ id: randomUUID(), type: 'order.created', user: randomInt(1e5), at: new Date() },
  ...{ amount: randomInt(1e5) / 100, currency: 'EUR', source: 'checkout-service' },
  region: 'eu-west-1',
});

export const createEvents = (count: number, create = createEvent): object[] =>
  Array.from({ length: count }, create);

/** Servers with gateways in several sites. Each has its site as its `zone`, and n0 leads. */
export class RegionalCluster {
  readonly network: Network;
  readonly servers: RegionalServer[] = [];
  readonly configurationPath: string;
  readonly access: Access;
  readonly #settings: object;
  readonly #security: TestSecurity | undefined;
  readonly #nodes: Record<string, object> = {};

  private constructor(network: Network, settings: object, security: TestSecurity | undefined) {
    this.network = network;
    this.configurationPath = join(network.folder, 'cluster-configuration.json');
    this.#security = security;
    this.#settings = { ...settings, security: security?.settings('require') ?? { mode: 'off' } };
    this.access = security ? { ca: security.ca, token: security.adminToken } : {};
  }

  static async start(scope: Scope, layout: ClusterLayout): Promise<RegionalCluster> {
    const network = await Network.create(scope, layout.roundTrips);
    const security = layout.isSecure ? await TestSecurity.create(network.folder, []) : undefined;
    const cluster = new RegionalCluster(network, layout.settings ?? {}, security);
    for (const site of layout.sites) await cluster.#plan(site);
    for (const server of cluster.servers) server.start(layout.main);
    await cluster.waitUntilHealthy();
    for (const { send } of cluster.servers)
      await until('a write', async () => (await send('POST', '/put_key', '{}')).status < 300);
    return cluster;
  }

  get(index: number): RegionalServer {
    return this.servers.at(index) as RegionalServer;
  }

  /** Adds a server to the configuration file, and starts it. */
  async add(site: string): Promise<RegionalServer> {
    await this.#plan(site);
    this.get(-1).start();
    return this.get(-1);
  }

  view(via = this.get(0)): Promise<DetailedStatusBody> {
    return callJson(via.send, 'GET', '/v1/cluster');
  }

  /** Waits until n0 leads a healthy cluster, and every gateway is ready. */
  async waitUntilHealthy(): Promise<void> {
    const isHealthy = async (): Promise<boolean> => {
      const { health, leader } = await this.view();
      const replies = await Promise.all(this.servers.map(({ send }) => send('GET', '/readyz')));
      return health === 'GREEN' && leader === 'n0' && replies.every(({ status }) => status === 200);
    };
    await until('a healthy cluster', () => isHealthy().catch(() => false), 120_000);
  }

  /** Appends batches through n0. Returns their bytes of JSON. */
  async fill(batchCount: number, createBatch = () => createEvents(1000)): Promise<number> {
    let bytes = 0;
    for (let count = 0; count < batchCount; count += 1) {
      const batch = createBatch();
      bytes += JSON.stringify(batch).length;
      await callJson(this.get(0).send, 'POST', '/put_all?stream=orders', batch);
    }
    return bytes;
  }

  /** Waits until the server's own copy of the journal ends where the leader's does. */
  async waitForJournal({ id, send }: RegionalServer, timeoutMs = 120_000): Promise<void> {
    const readLast = async (via: Send, server: string): Promise<number> =>
      (
        await callJson<{ last: number }>(
          via,
          'GET',
          `/v1/entries?server=${server}&order=descend&limit=1`,
        )
      ).last;
    const last = await readLast(this.get(0).send, 'n0');
    await until(
      `the journal of ${id}`,
      async () => (await readLast(send, id).catch(() => 0)) >= last,
      timeoutMs,
    );
  }

  /** Returns the bytes between sites per millisecond while nothing is asked of the cluster. */
  async measureIdle(durationMs = 5000): Promise<number> {
    const startMs = performance.now();
    const bytes = await this.network.countBytes(() => sleep(durationMs));
    return bytes / (performance.now() - startMs);
  }

  async #plan(letter: string): Promise<void> {
    const host = this.network.addHost(letter.toLowerCase());
    const { id, site, address } = host;
    await this.#security?.issue({ kind: 'server', name: id }, { hosts: [address] });
    const role = letter === site ? { priority: id === 'n0' ? 2 : 1 } : { voter: false };
    this.#nodes[id] = { host: address, port: peerPort, zone: site, ...role };
    writeFileSync(
      this.configurationPath,
      JSON.stringify({ nodes: this.#nodes, ...this.#settings }),
    );
    const url = `${this.#security ? 'https' : 'http'}://${address}:${clientPort}`;
    const flags = ['--http', String(clientPort), '--host', address];
    this.servers.push({
      ...{ ...host, url, send: createSender(url, this.access) },
      start: (main = mainPath) =>
        host.run([process.execPath, ...nodeFlags, main, 'server', id, ...flags]),
    });
  }
}
