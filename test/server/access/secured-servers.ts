import assert from 'node:assert/strict';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { ClusterClient } from '../../../src/client/cluster-client.ts';
import type { ClientAccess } from '../../../src/client/connection/client-credentials.ts';
import { createClusterClient } from '../../../src/client/create-client.ts';
import { encodeUtf8, endOfPrefix } from '../../../src/common/codec/byte-string.ts';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { loadClientConfiguration } from '../../../src/config/load-configuration.ts';
import { keyRange } from '../../../src/machines/kv/key-range.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { singleOperation } from '../../../src/machines/runtime/transaction.ts';
import { createToken } from '../../../src/security/token.ts';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { type ClusterOptions, TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { grants } from '../../machines/auth/secured-log.ts';

export const timeoutMs = 10_000;
export const leaseRead = { consistency: 'lease' } as const;

export type ServerCase = { readonly title: string; run(servers: SecuredServers): Promise<void> };

/** The unbundled program, so that a mutation run starts the mutated server. */
const program = fileURLToPath(new URL('../../../src/cli/main.js', import.meta.url));

/** Secured server processes, with an admin's client and a gateway's client. */
export class SecuredServers {
  readonly cluster: TestCluster;
  readonly scope: TeardownScope;
  readonly admin: ClusterClient;
  readonly gateway: ClusterClient;
  readonly tokens: string[];

  private constructor(cluster: TestCluster, scope: TeardownScope) {
    this.cluster = cluster;
    this.scope = scope;
    this.tokens = [cluster.security.adminToken];
    this.admin = this.connect({ token: cluster.security.adminToken });
    this.gateway = this.connect({ identity: { kind: 'gateway' } });
  }

  static async start(scope: TeardownScope, options: ClusterOptions = {}): Promise<SecuredServers> {
    const cluster = await TestCluster.create(scope, { count: 1, security: 'require', ...options });
    for (const id of cluster.ids) cluster.startServer(id, [], program);
    await until('the listeners', () =>
      cluster.ids.every(id => /listens on/.test(cluster.output(id))),
    );
    const servers = new SecuredServers(cluster, scope);
    await until('the admin token', async () => (await outcome(read(servers.admin, 'a'))) === 'ok');
    return servers;
  }

  get configPath(): string {
    return join(this.cluster.folder, 'client.json');
  }

  connect(access: ClientAccess): ClusterClient {
    const client = createClusterClient(loadClientConfiguration(this.configPath), {
      connectsAtOnce: false,
      ...access,
    });
    this.scope.teardown(() => client.close());
    return client;
  }

  /** Creates a user with the role of the same name. Without `granted`, the role must exist. */
  async addUser(name: string, granted?: readonly string[], ttlMs?: number) {
    const { id, hash, token } = createToken();
    this.tokens.push(token);
    if (granted)
      await execute(this.admin, { op: 'auth.putRole', name, grants: grants(...granted) });
    await execute(this.admin, { op: 'auth.addUser', name, roles: [name] });
    await execute(this.admin, { op: 'auth.createToken', id, hash, user: name, label: '', ttlMs });
    const revoke = () => execute(this.admin, { op: 'auth.revokeToken', id });
    return { token, revoke, view: this.gateway.withToken(token) };
  }
}

export async function execute(client: ClusterClient, operation: Operation) {
  const { result } = await client.transact(singleOperation(operation), { timeoutMs });
  return result.type === 'done' ? result.answers[0] : assert.fail(result.reason);
}

export const prefixBounds = (prefix: string) => ({
  start: encodeUtf8(prefix),
  end: endOfPrefix(encodeUtf8(prefix)) ?? encodeUtf8(''),
});

export const prefixFilter = (prefix: string) => ({
  ...prefixBounds(prefix),
  puts: true,
  deletes: true,
  withPrevious: false,
});

export const read = (
  client: ClusterClient,
  prefix: string,
  options: Parameters<ClusterClient['query']>[2] = leaseRead,
) =>
  client.query('keys.range', keyRange({ ...prefixBounds(prefix), limit: 100 }), options, timeoutMs);

/** Resolves with `ok` or with the code of the ClusterError. */
export const outcome = (request: Promise<unknown>): Promise<string> =>
  request.then(
    () => 'ok',
    error => (error instanceof ClusterError ? error.code : Promise.reject(error)),
  );

/** Collects the keys that a watch delivers, and the code with which it ends. */
export function watchPrefix(client: ClusterClient, prefix: string, after = 0) {
  const seen = { keys: [] as string[], ended: undefined as string | undefined };
  const watch = client.watch({
    machine: 'keys',
    filter: prefixFilter(prefix),
    after,
    onChanges: changes => seen.keys.push(...changes.map(({ key }) => key)),
    onEnd: ({ code }) => {
      seen.ended = code;
    },
  });
  return Object.assign(seen, { close: () => watch.close() });
}
