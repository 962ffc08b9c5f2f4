import { join } from 'node:path';
import { connect, encodeUtf8 } from '../../src/sdk/client.ts';
import type { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { probeBullmq } from './bullmq-scenario.ts';
import { attemptEtcd, callEtcd, toBase64 } from './extension-scenario.ts';
import { type Exchange, RecordingClient } from './scenario.ts';

/*
 * The requests for feature levels 9 to 13: journal trims, kept volumes, update policies, imported
 * keys, etcd's passwords, and the job features of level 13. The calls of the custom machine in
 * `extension-scenario.ts` are logged with their effects at these levels. Recorded responses are
 * matched by position, so append new requests at the end of `probeLevel13`.
 */

const hourMs = 3_600_000;
/** The revision of the store from which each round imports. */
export const importRevisions = { snapshot: 1000, tail: 2000, new: 3000 } as const;
export type Round = keyof typeof importRevisions;

const toPassword = (name: string): string => `Paßwort of ${name}`;
const json = { 'content-type': 'application/json' };
const yaml = { 'content-type': 'application/yaml' };

/** Imports a key with its revisions. That compacts the history, so a round must start with it. */
export async function importKey(cluster: TestCluster, name: Round): Promise<void> {
  const revision = importRevisions[name];
  const imported = {
    ...{ key: encodeUtf8(`${name}/imported`), value: encodeUtf8('from etcd'), lease: 0 },
    ...{ version: 7, createRevision: revision - 500, modRevision: revision - 100 },
  };
  const config = join(cluster.folder, 'client.json');
  const client = connect({ config, token: cluster.security.adminToken });
  try {
    const success = [{ op: 'etcd.import', revision, keys: [imported] } as const];
    const transaction = { compare: [], success, failure: [] };
    const { result } = await client.transact(transaction, { timeoutMs: 30_000 });
    if (result.type === 'aborted') throw new Error(`the import was aborted: ${result.reason}`);
  } finally {
    client.close();
  }
}

/**
 * Appends an entry, and trims the journal's first one. Only the first round's trim removes anything.
 * A later one would cause a snapshot, and so empty the log's tail.
 */
export async function trimJournal(http: RecordingClient): Promise<void> {
  await http.send('POST /put_key', { beforeTrim: true });
  await http.send('POST /v1/entries/trim', { before: 2 });
}

/** Adds a user with a password and a role through the etcd API, and uses a generated lease ID. */
export async function writeEtcdAccess(cluster: TestCluster, name: string): Promise<Exchange[]> {
  const user = `${name}-etcd`;
  const [key, end] = [`${name}/`, `${name}0`].map(toBase64);
  const perm = { permType: 'READWRITE', key, range_end: end };
  const lease = await callEtcd(cluster, 'lease/grant', { TTL: 86_400 });
  const { ID } = lease.body as { ID: string };
  return [
    await callEtcd(cluster, 'kv/put', { key: toBase64(`${name}/generated`), lease: ID }),
    await callEtcd(cluster, 'auth/role/add', { name: user }),
    await callEtcd(cluster, 'auth/role/grant', { name: user, perm }),
    await callEtcd(cluster, 'auth/user/add', { name: user, password: 'replaced' }),
    await callEtcd(cluster, 'auth/user/changepw', { name: user, password: toPassword(name) }),
    await callEtcd(cluster, 'auth/user/grant', { user, role: user }),
  ];
}

/** The jobs of `writeJobRules`. The letter is the group. */
export const ruleJobIds = ['a1', 'a2', 'b1'];

/** Writes group rules, a trace context, error details, a postponement and a claim that waited. */
export async function writeJobRules(cluster: TestCluster, name: string): Promise<Exchange[]> {
  const http = new RecordingClient(cluster);
  const queue = `${name}-groups`;
  const groupRate = { count: 5, perMs: hourMs };
  await http.send(`PATCH /v1/queues/${queue}`, { groupOrdered: true, groupRate });
  const trace = { traceparent: `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01` };
  const jobs = ruleJobIds.map(id => ({ id: `${queue}-${id}`, group: id[0] }));

  // The leader puts the claim of a waiting worker into the entry that adds the jobs.
  const polling = new RecordingClient(cluster);
  const claim = { worker: queue, queues: [queue], max: 3, waitMs: 30_000, leaseMs: hourMs };
  const claiming = polling.send<{ jobs: { id: string; token: number }[] }>(
    'POST /v1/jobs/claim',
    claim,
  );
  await until('the waiting worker', async () =>
    JSON.stringify(await polling.send('GET /v1/workers?idle=true')).includes(queue),
  );
  await http.send(
    'POST /v1/jobs',
    jobs.map(job => ({ ...job, queue, payload: 1, trace })),
  );
  const [failed, postponed] = (await claiming).jobs;
  await http.send(`POST /v1/jobs/${failed?.id}/fail`, {
    ...{ token: failed?.token, error: 'fetch failed', delayMs: 24 * hourMs },
    ...{ stack: 'TypeError: fetch failed\n    at charge (pay.js:1:1)', causes: ['ECONNREFUSED'] },
  });
  const postponement = { token: postponed?.token, delayMs: 24 * hourMs };
  await http.send(`POST /v1/jobs/${postponed?.id}/postpone`, postponement);
  return http.exchanges;
}

const keptFile = `x-service-type: Mock
services:
  db:
    image: 'web:1'
    volumes: ['rows:/data']
    deploy: {update_config: {monitor: 1s, failure_action: rollback}}
volumes:
  rows:
`;

/** Deploys a service with a volume and removes it, which keeps the volume. Needs an agent. */
export async function writeKeptVolume(http: RecordingClient, name: string): Promise<void> {
  const deployment = `${name}-kept`;
  const waitForState = (state: string) =>
    until(`a volume in the state ${state}`, async () => {
      const volumes = await http.send(`GET /v1/volumes?deployment=${deployment}`);
      return JSON.stringify(volumes).includes(`"state":"${state}"`);
    });
  await http.send(`POST /v1/deployments?name=${deployment}`, keptFile, yaml);
  await waitForState('used');
  await http.send(`DELETE /v1/deployments/${deployment}`);
  await waitForState('kept');
}

/** Reads what the functions above wrote, then continues to write on top of it. */
export async function probeLevel13(cluster: TestCluster): Promise<Exchange[]> {
  const http = new RecordingClient(cluster);
  await http.readRemaining('GET /v1/entries?from=1');
  for (const age of [0, 6, 20]) {
    await http.attempt(`GET /v1/kv?prefix=tail/&revision=${importRevisions.tail + age}`);
  }
  for (const name of ['snapshot', 'tail']) {
    http.exchanges.push(...(await probeEtcdAccess(cluster, name)));
    await probeJobRules(http, `${name}-groups`);
  }
  await http.send('GET /v1/volumes');
  await http.send('DELETE /v1/volumes/snapshot-kept?all=true', undefined, json);
  await http.send('POST /v1/deployments?name=tail-kept', keptFile, yaml);
  for (const name of ['snapshot', 'tail']) {
    await http.send(`GET /v1/volumes?deployment=${name}-kept`);
  }
  await importKey(cluster, 'new');
  await http.send('POST /v1/entries/trim', { before: 3 });
  return [
    ...http.exchanges,
    ...(await writeEtcdAccess(cluster, 'new')),
    ...(await probeEtcdAccess(cluster, 'new')),
    ...(await writeJobRules(cluster, 'new')),
    ...(await probeBullmq(cluster)),
  ];
}

/** Logs in with the password, and reads and updates the imported key with the user's rights. */
async function probeEtcdAccess(cluster: TestCluster, name: string): Promise<Exchange[]> {
  const user = `${name}-etcd`;
  const credentials = { name: user, password: toPassword(name) };
  const login = await callEtcd(cluster, 'auth/authenticate', credentials);
  const { token } = login.body as { token: string };
  const key = toBase64(`${name}/imported`);
  return [
    login,
    await attemptEtcd(cluster, 'auth/authenticate', { name: user, password: 'replaced' }),
    await callEtcd(cluster, 'auth/user/get', { name: user }),
    await callEtcd(cluster, 'auth/role/get', { role: user }),
    await callEtcd(cluster, 'kv/range', { key: toBase64(`${name}/generated`) }, token),
    await callEtcd(cluster, 'kv/put', { key, value: toBase64('updated'), prev_kv: true }, token),
    await callEtcd(cluster, 'kv/range', { key }, token),
    await attemptEtcd(cluster, 'kv/put', { key: toBase64('denied') }, token),
  ];
}

async function probeJobRules(http: RecordingClient, queue: string): Promise<void> {
  await http.send(`GET /v1/queues/${queue}`);
  for (const id of ruleJobIds) await http.send(`GET /v1/jobs/${queue}-${id}`);
  // The second job of the group must wait for the retry of the first.
  const claim = { worker: 'next', queues: [queue], max: 3, leaseMs: hourMs };
  await http.send('POST /v1/jobs/claim', claim);
  await http.send(`POST /v1/jobs/${queue}-a1/promote`);
  await http.send('POST /v1/jobs/claim', claim);
}
