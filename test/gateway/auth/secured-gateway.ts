import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { loadConfiguration } from '../../../src/config/load-configuration.ts';
import type { SecurityMode } from '../../../src/config/security-settings.ts';
import { runGateway } from '../../../src/gateway/run-gateway.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';

export type TestUser = { readonly name: string; readonly id: string; readonly token: string };

/** Sends HTTPS requests to the gateway of a test cluster, as the admin or as another user. */
export class SecuredGateway {
  readonly cluster: TestCluster;

  constructor(cluster: TestCluster) {
    this.cluster = cluster;
  }

  /** `request` is a method and a path, such as `GET /livez`. An empty token is omitted. */
  send(token: string, request: string, body?: object): Promise<Response> {
    const [method = '', path = ''] = request.split(' ');
    const headers = {
      authorization: token && `Bearer ${token}`,
      'content-type': 'application/json',
    };
    const url = `https://127.0.0.1:${this.cluster.gatewayPort}${path}`;
    return this.cluster.security.fetch(url, {
      method,
      headers,
      ...(body && { body: JSON.stringify(body) }),
    });
  }

  /** Returns only the status, so it also works for streams. */
  async status(token: string, request: string, body?: object): Promise<number> {
    const response = await this.send(token, request, body);
    await readUnlessStream(response);
    return response.status;
  }

  /** Sends a request that must succeed, and returns its JSON body. */
  async admin<Body = unknown>(request: string, body?: object): Promise<Body> {
    const response = await this.send(this.cluster.security.adminToken, request, body);
    const text = await response.text();
    assert.ok(response.ok, `${request}: ${text}`);
    return JSON.parse(text);
  }

  async addUser(roles: readonly string[], name: string = randomUUID()): Promise<TestUser> {
    await this.admin('POST /v1/auth/users', { name, roles });
    const { id, token } = await this.admin<TestUser>('POST /v1/auth/tokens', { user: name });
    return { name, id, token };
  }

  /** Adds a user and a role of the same name. */
  async addUserWithGrants(...grants: readonly string[]): Promise<TestUser> {
    const name = randomUUID();
    await this.admin(`PUT /v1/auth/roles/${name}`, { grants });
    return this.addUser([name], name);
  }

  async revoke({ id }: TestUser): Promise<void> {
    await this.admin(`DELETE /v1/auth/tokens/${id}`);
  }

  async waitUntilReady(): Promise<void> {
    await until('the admin token to work', () =>
      this.admin('GET /v1/auth/users').catch(() => false),
    );
  }
}

/** Returns the body, or closes an event stream and returns an empty string. */
export async function readUnlessStream(response: Response): Promise<string> {
  if (response.headers.get('content-type') !== 'text/event-stream') return response.text();
  const reader = response.body?.getReader();
  await reader?.read();
  await reader?.cancel();
  return '';
}

/** Collects the text of a streamed response as it arrives. */
export function collect({ status, body }: Response) {
  assert.equal(status, 200);
  const stream = { text: '', isEnded: false };
  const read = async (): Promise<void> => {
    for await (const chunk of body?.pipeThrough(new TextDecoderStream()) ?? [])
      stream.text += chunk;
  };
  const end = (): void => {
    stream.isEnded = true;
  };
  read().then(end, end);
  return stream;
}

/** Runs a gateway with its server's certificate in this process, where mutants apply. */
export async function withEmbeddedGateway(
  mode: SecurityMode,
  run: (gateway: SecuredGateway) => Promise<void>,
): Promise<void> {
  const scope = new TeardownScope();
  try {
    const cluster = await TestCluster.create(scope, { count: 1, security: mode });
    const configuration = loadConfiguration(join(cluster.folder, 'n0.json'));
    cluster.startServer('n0');
    const { stop } = await runGateway({
      configuration,
      host: '127.0.0.1',
      port: cluster.gatewayPort,
      ownServer: 'n0',
    });
    scope.teardown(stop);
    const gateway = new SecuredGateway(cluster);
    await gateway.waitUntilReady();
    await run(gateway);
  } finally {
    await scope.end();
  }
}
