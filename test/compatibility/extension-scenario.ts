import { fileURLToPath } from 'node:url';
import type { TestCluster } from '../fixtures/test-cluster.ts';
import { type Exchange, RecordingClient } from './scenario.ts';

/*
 * The requests for feature levels 4 to 8, which `scenario.ts` lacks: users, custom machines, the etcd
 * API, volumes and the later job features. Recorded responses are matched by position, so append new
 * requests at the end of `probeExtensions`.
 */

/** The tokens that a round created, by label. */
export type Tokens = Readonly<Record<string, string>>;

const ledgerPath = fileURLToPath(new URL('./ledger-machine.js', import.meta.url));
const dayMs = 24 * 60 * 60 * 1000;
export const toBase64 = (text: string): string => Buffer.from(text).toString('base64');
const bearer = (token = '') => ({ authorization: `Bearer ${token}` });
/** An etcd lease ID that the client chooses. It exceeds 2^53, as etcd's own IDs do. */
const toLeaseId = (name: string): string =>
  `${2n ** 60n + BigInt(Buffer.from(name).reduce((sum, byte) => sum + byte, 0))}`;

/** The flags that a server needs for this scenario. */
export const toExtensionFlags = (etcdPort: number): string[] => [
  ...['--machine', ledgerPath, '--etcd', String(etcdPort)],
];

/** Calls the etcd API of server n0 as JSON. In a secured cluster, `token` defaults to the admin's. */
export async function attemptEtcd(
  cluster: TestCluster,
  path: string,
  input: object,
  token?: string,
): Promise<Exchange> {
  const url = new URL(`/v3/${path}`, cluster.url);
  url.port = cluster.extraFlags.get('n0')?.at(-1) ?? '';
  const headers = token === undefined ? {} : bearer(token);
  const options = { method: 'POST', body: JSON.stringify(input), headers };
  const isSecured = url.protocol === 'https:';
  const response = await (isSecured
    ? cluster.security.fetch(url.href, options)
    : fetch(url, options));
  return { request: `POST /v3/${path}`, status: response.status, body: await response.json() };
}

/** Like `attemptEtcd`, but throws unless the call succeeds. */
export async function callEtcd(...call: Parameters<typeof attemptEtcd>): Promise<Exchange> {
  const exchange = await attemptEtcd(...call);
  const { request, status, body } = exchange;
  if (status >= 300) throw new Error(`${request}: ${status} ${JSON.stringify(body)}`);
  return exchange;
}

/** Writes to the custom machine, to the etcd machine and to the later parts of the jobs machine. */
export async function writeExtensions(cluster: TestCluster, name: string): Promise<Exchange[]> {
  const http = new RecordingClient(cluster);
  const commands = 'POST /v1/machines/ledger/commands';
  await http.send(`${commands}/add`, { account: name, amount: 100 });
  await http.attempt(`${commands}/add`, { account: name, amount: -101 });
  await http.send('POST /v1/txn', {
    compare: [{ key: `${name}/absent`, exists: true }],
    else: [
      { op: 'call', machine: 'ledger', command: 'note', input: `Grüße from ${name}` },
      { op: 'put', key: `${name}/noted`, value: 'yes' },
    ],
  });
  await writeJobExtensions(http, `${name}-later`);
  const [ID, key] = [toLeaseId(name), toBase64(`${name}/etcd`)];
  return [
    ...http.exchanges,
    await callEtcd(cluster, 'lease/grant', { ID, TTL: 86_400 }),
    await callEtcd(cluster, 'kv/put', { key, value: toBase64('first') }),
    await callEtcd(cluster, 'kv/txn', {
      compare: [{ key, target: 'VERSION', version: 1 }],
      success: [{ request_put: { key, value: toBase64('leased'), lease: ID, prev_kv: true } }],
    }),
  ];
}

async function writeJobExtensions(http: RecordingClient, queue: string): Promise<void> {
  await http.send('POST /v1/jobs', [{ id: queue, queue, payload: 1 }]);
  const claim = { worker: queue, queues: [queue], leaseMs: 3_600_000 };
  const { jobs } = await http.send<{ jobs: { token: number }[] }>('POST /v1/jobs/claim', claim);
  await http.send(`POST /v1/jobs/${queue}/logs`, { token: jobs[0]?.token, lines: ['started'] });
  await addDeduplicatedJob(http, queue);
}

const addDeduplicatedJob = (http: RecordingClient, queue: string) =>
  http.send('POST /v1/jobs', [
    { queue, payload: 1, deduplication: { id: 'once', throttleMs: dayMs } },
  ]);

/** Writes to the auth machine. The cluster must be secured. */
export async function writeAccess(http: RecordingClient, name: string): Promise<Tokens> {
  await http.send(`PUT /v1/auth/roles/${name}`, { grants: [`keys:read:${name}/`] });
  await http.send(`PATCH /v1/auth/roles/${name}`, { add: [`keys:write:${name}/own/`] });
  await http.send('POST /v1/auth/users', { name, roles: [name] });
  await http.send('POST /v1/auth/users', { name: `${name}-removed`, roles: [] });
  await http.send(`DELETE /v1/auth/users/${name}-removed`);
  const createToken = (label: string) =>
    http.send<{ id: string; token: string }>('POST /v1/auth/tokens', { user: name, label });
  const [valid, revoked] = [await createToken('valid'), await createToken('revoked')];
  await http.send(`DELETE /v1/auth/tokens/${revoked.id}`);
  await http.send('POST /v1/leases', { ttlMs: dayMs }, bearer(valid.token));
  return { [name]: valid.token, [`${name}-revoked`]: revoked.token };
}

/** Deploys a service whose volume ties it to its server. */
export async function writeVolume(http: RecordingClient, name: string): Promise<void> {
  const yaml = `x-service-type: Mock
services:
  db: {image: 'web:1', volumes: ['rows:/data']}
volumes:
  rows:
`;
  const headers = { 'content-type': 'application/yaml' };
  await http.send(`POST /v1/deployments?name=${name}-db`, yaml, headers);
}

/** Reads what the functions above wrote, then continues to write on top of it. */
export async function probeExtensions(cluster: TestCluster, tokens: Tokens): Promise<Exchange[]> {
  const http = new RecordingClient(cluster);
  for (const list of ['users', 'roles', 'tokens']) await http.send(`GET /v1/auth/${list}`);
  await http.send('GET /v1/auth/audit?limit=20');
  await http.send('GET /v1/machines');
  await http.send('GET /v1/machines/ledger/queries/read');
  for (const name of ['snapshot', 'tail']) {
    await http.send('GET /v1/auth/whoami', undefined, bearer(tokens[name]));
    await http.send(`GET /v1/kv/${name}/text`, undefined, bearer(tokens[name]));
    await http.attempt(`PUT /v1/kv/${name}/text`, 'denied', bearer(tokens[name]));
    await http.attempt('GET /v1/auth/whoami', undefined, bearer(tokens[`${name}-revoked`]));
    await http.send(`GET /v1/deployments/${name}-db`);
    await http.send(`GET /v1/jobs/${name}-later/logs`);
    await addDeduplicatedJob(http, `${name}-later`);
    http.exchanges.push(
      await callEtcd(cluster, 'kv/range', { key: toBase64(`${name}/etcd`) }),
      await callEtcd(cluster, 'lease/timetolive', { ID: toLeaseId(name), keys: true }),
    );
  }
  return [...http.exchanges, ...(await writeExtensions(cluster, 'new'))];
}
