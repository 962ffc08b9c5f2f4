import { fileURLToPath } from 'node:url';
import { freePorts } from '../fixtures/free-ports.ts';
import type { TeardownScope } from '../fixtures/teardown-scope.ts';
import { type ClusterOptions, TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { type ClientOptions, EtcdClient, outcome } from './etcd-client.ts';

export type EtcdCase = { readonly title: string; run(servers: EtcdServers): Promise<void> };

/** The unbundled program, so that a mutation run starts the mutated server. */
const program = fileURLToPath(new URL('../../src/cli/main.js', import.meta.url));

/** Server processes with etcd ports, and a client for each. In a secured cluster, it is an admin. */
export class EtcdServers {
  readonly cluster: TestCluster;
  readonly scope: TeardownScope;
  readonly ports: readonly number[];
  readonly clients: readonly EtcdClient[];

  private constructor(
    cluster: TestCluster,
    scope: TeardownScope,
    ports: number[],
    isSecured: boolean,
  ) {
    this.cluster = cluster;
    this.scope = scope;
    this.ports = ports;
    const options = isSecured
      ? { ca: cluster.security.ca, metadata: { token: cluster.security.adminToken } }
      : {};
    this.clients = ports.map((_, index) => this.connect(index, options));
  }

  static async start(scope: TeardownScope, options: ClusterOptions): Promise<EtcdServers> {
    const cluster = await TestCluster.create(scope, { timing: 'fast', ...options });
    const ports = await freePorts(cluster.ids.length);
    for (const [index, id] of cluster.ids.entries()) {
      cluster.extraFlags.set(id, ['--etcd', String(ports[index])]);
      cluster.startServer(id, [], program);
    }
    await until(
      'the etcd ports',
      () => cluster.ids.every(id => /serves the etcd API/.test(cluster.output(id))),
      60_000,
    );
    const servers = new EtcdServers(cluster, scope, ports, options.security !== undefined);
    for (const client of servers.clients) {
      await until('a read', async () => (await outcome(client.get('a'))) === 'ok');
    }
    return servers;
  }

  get client(): EtcdClient {
    return this.clients[0] as EtcdClient;
  }

  connect(index: number, options: ClientOptions): EtcdClient {
    const client = new EtcdClient(this.ports[index] as number, options);
    this.scope.teardown(() => client.close());
    return client;
  }

  /** Returns the indexes of the leader and of a follower. */
  async roles(): Promise<{ readonly leader: number; readonly follower: number }> {
    const leader = await until('a leader', async () => {
      const statuses = await Promise.all(
        this.clients.map(client => client.call('Maintenance/Status')),
      );
      const index = statuses.findIndex(({ header }) =>
        statuses.every(status => status.leader === header.member_id),
      );
      return index >= 0 && index;
    });
    return { leader, follower: (leader + 1) % this.clients.length };
  }
}
