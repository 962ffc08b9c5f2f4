import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import type { SecurityMode } from '../../../src/config/security-settings.ts';
import { InstanceLogs } from '../../../src/orchestrator/logs/instance-logs.ts';
import {
  buildAgentRequestOptions,
  type RemoteAgent,
} from '../../../src/orchestrator/proxy/agent-request.ts';
import { AgentServer } from '../../../src/orchestrator/proxy/agent-server.ts';
import { openTunnel } from '../../../src/orchestrator/proxy/dial.ts';
import { CredentialStore } from '../../../src/security/credential-store.ts';
import { type Credentials, loadTlsMaterial } from '../../../src/security/credentials.ts';
import type { Identity } from '../../../src/security/identity.ts';
import type { Case } from '../../fixtures/cases.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { TestSecurity } from '../../fixtures/test-security.ts';

export const host = '127.0.0.1';

/**
 * Defines a test case that runs against the agent of server n0, with an echo service and fake
 * servers.
 */
export const agentCase = (
  title: string,
  mode: SecurityMode,
  run: (agent: Awaited<ReturnType<typeof startAgent>>) => Promise<void>,
  { isClusterUp = true } = {},
): Case => ({
  title,
  run: async () => {
    const scope = new TeardownScope();
    await startAgent(scope, mode, isClusterUp)
      .then(run)
      .finally(() => scope.end());
  },
});

export async function createCredentials(scope: TeardownScope) {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
  scope.teardown(() => rmSync(folder, { recursive: true }));
  const files = await TestSecurity.create(folder, ['n0', 'n1']);
  const path = join(folder, 'n0.json');
  const credentials = new CredentialStore({ path }, { identity: { kind: 'server', name: 'n0' } });
  scope.teardown(() => credentials.close());
  const setMode = (mode: SecurityMode): void => {
    const nodes = { n0: { host, port: 17_051 } };
    writeFileSync(path, JSON.stringify({ nodes, security: files.settings(mode) }));
    credentials.reload();
  };
  const overTls = (identity?: Identity): Credentials => ({
    mode: 'require',
    adminTokenHash: undefined,
    tls: loadTlsMaterial(files.settings('require'), { identity }),
  });
  return { folder, files, credentials, setMode, overTls };
}

async function startAgent(scope: TeardownScope, mode: SecurityMode, isUp: boolean) {
  const setup = await createCredentials(scope);
  setup.setMode(mode);
  const token = setup.files.adminToken;
  const cluster = { isUp, tokens: [token], revokedSerials: [] as string[], recheckCount: 0 };
  const call = <Value>(value: Value): Promise<Value> =>
    cluster.isUp ? Promise.resolve(value) : Promise.reject(new ClusterError('noLeader', 'down'));
  const authorize = async (candidate: string): Promise<void> => {
    if (await call(cluster.tokens.includes(candidate))) return;
    throw new ClusterError('unauthenticated', 'unknown token');
  };
  const echo = createServer({ allowHalfOpen: true }, socket =>
    socket.on('error', () => undefined).pipe(socket),
  );
  await once(echo.listen(0, host), 'listening');
  const address = `${host}:${(echo.address() as AddressInfo).port}`;
  const server = await AgentServer.start({
    host,
    logs: new InstanceLogs(setup.folder),
    isLocalInstance: candidate => candidate === address,
    security: {
      credentials: setup.credentials,
      authorizeLogs: authorize,
      authorizeExec: authorize,
      isMember: name => name !== 'removed',
      listRevokedSerials: () => {
        cluster.recheckCount += 1;
        return call(cluster.revokedSerials);
      },
      recheckMs: 10,
    },
  });
  scope.teardown(() => [server.close(), echo.close()]);
  const endpoint = { ...server.endpoint, node: 'n0' };
  const tunnel = async (current?: Credentials, overrides?: Partial<RemoteAgent>) => {
    const credentials = current && { current };
    const socket = await openTunnel(address, { ...endpoint, credentials, ...overrides });
    scope.teardown(() => socket.destroy());
    return socket.on('error', () => undefined);
  };
  const follow = async (
    current?: Credentials,
    userToken?: string,
    overrides?: Partial<RemoteAgent>,
  ) => {
    const options = buildAgentRequestOptions({ ...endpoint, ...overrides }, current, { userToken });
    const request = get({ ...options, path: '/outputs?deployment=shop&follow=1' });
    scope.teardown(() => request.destroy());
    const [response] = await once(
      request.on('error', () => undefined),
      'response',
    );
    return response as IncomingMessage;
  };
  return { ...setup, scope, token, cluster, authorize, tunnel, follow };
}
