import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { Message } from '../../fixtures/etcd-client.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { until } from '../../fixtures/until.ts';
import { startProgram } from './programs.ts';

/** Starts kube-apiserver on the given etcd endpoints, and returns a client with an admin token. */
export async function startKubeApiServer(
  scope: Pick<TeardownScope, 'teardown'>,
  endpoints: readonly string[],
  flags: readonly string[] = [],
) {
  const cwd = mkdtempSync(join(tmpdir(), 'gossip-raft-kube-'));
  scope.teardown(async () => rmSync(cwd, { recursive: true }));
  const [[port], token] = [await freePorts(1), randomUUID()];
  const url = `https://127.0.0.1:${port}`;
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  writeFileSync(join(cwd, 'sa.key'), privateKey.export({ type: 'sec1', format: 'pem' }));
  writeFileSync(join(cwd, 'tokens.csv'), `${token},admin,1,system:masters\n`);
  const command = [
    ...['kube-apiserver', `--etcd-servers=${endpoints.map(endpoint => `http://${endpoint}`)}`],
    ...['--bind-address=127.0.0.1', '--advertise-address=127.0.0.1', `--secure-port=${port}`],
    ...['--cert-dir=.', '--token-auth-file=tokens.csv', '--authorization-mode=RBAC'],
    ...['--endpoint-reconciler-type=none', '--service-cluster-ip-range=10.0.0.0/24'],
    ...[`--service-account-issuer=${url}`, '--service-account-key-file=sa.key'],
    ...['--service-account-signing-key-file=sa.key', ...flags],
  ];
  const server = startProgram(scope, command, { cwd });
  await server.waitFor(/Serving securely/);
  const agent = new Agent({ keepAlive: true, ca: readFileSync(join(cwd, 'apiserver.crt')) });
  scope.teardown(async () => agent.destroy());
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };

  const open = async (method: string, path: string, body?: object): Promise<IncomingMessage> => {
    const pending = request(url + path, { method, agent, headers }).end(JSON.stringify(body));
    return (await once(pending, 'response'))[0];
  };
  const send = async (method: string, path: string, body?: object) => {
    const response = await open(method, path, body);
    const content = await text(response);
    const parsed: Message = content.startsWith('{') ? JSON.parse(content) : content;
    return { status: response.statusCode, body: parsed };
  };
  const isReady = async () =>
    (await send('GET', '/readyz')).status === 200 &&
    (await send('GET', '/api/v1/namespaces/default')).status === 200;
  await until('kube-apiserver to be ready', () => isReady().catch(() => false), 120_000);
  return { url, headers, open, send, output: server.output };
}
