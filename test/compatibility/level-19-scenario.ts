import type { TestCluster } from '../fixtures/test-cluster.ts';
import { claim } from './level-14-scenario.ts';
import { type Exchange, RecordingClient } from './scenario.ts';

/*
 * The requests for feature level 19: deleted streams and their consumers, lost ranges, compressed
 * entries, kept and fenced jobs, bulk actions, the owners of schedules, rollbacks and the kinds of
 * backups. The restore of the recorded backup covers the skipped numbers. Recorded responses are
 * matched by position, so append new requests at the end of `probeLevel19`.
 */

const rounds = ['snapshot', 'tail', 'new'] as const;
type Round = (typeof rounds)[number];
type Page = { entries: { seq: number }[] };

const yaml = { 'content-type': 'application/yaml' };

/** Appends the entries that the rounds remove. Like `writeTrimmedStreams`, it must come first. */
export async function writeDoomedStreams(http: RecordingClient): Promise<void> {
  for (const name of rounds) {
    for (const stream of ['deleted', 'kept'])
      await http.send(`POST /put_all?stream=doomed-${name}/${stream}`, [{ name }, { stream }]);
    // Each entry exceeds the minimum size of a block, so it stays compressed beside a hole.
    const entries = [1, 2, 3, 4].map(n => ({ n, text: 'Grüße '.repeat(550) }));
    await http.send(`POST /put_all?stream=damaged-${name}`, entries);
  }
}

export async function writeLevel19(cluster: TestCluster, name: Round): Promise<Exchange[]> {
  const http = new RecordingClient(cluster);
  await deleteStream(http, name);
  await declareLost(http, name);
  await keepJobs(http, `${name}-held`);
  await changeInBulk(http, `${name}-bulk`);
  await scaleRelease(http, `${name}-scaled`);
  await http.attempt(`PUT /v1/schedules/${name}`, { queue: 'other', everyMs: 1000, payload: 1 });
  const kind = name === 'snapshot' ? 'target' : 'follow';
  await http.send('POST /v1/backup/record', { kind, maxAgeMs: 0 });
  return http.exchanges;
}

/** The deletion overtakes one consumer, and precedes the start of another. */
async function deleteStream(http: RecordingClient, name: Round): Promise<void> {
  const prefix = `doomed-${name}/`;
  const { entries } = await http.send<Page>(`GET /v1/entries?prefix=${prefix}`);
  const [first, last] = entries.map(({ seq }) => seq);
  const then = [
    { op: 'open_consumer', name: `${name}-bereft`, prefix, next: first },
    { op: 'delete_stream', stream: `${prefix}deleted`, after: last, force: true },
    { op: 'open_consumer', name: `${name}-rebuilt`, prefix },
  ];
  await http.send('POST /v1/txn', { then });
  await http.send(`PUT /v1/auth/roles/${name}-deleter`, { grants: [`journal:delete:${prefix}`] });
}

/** Gives up the two middle entries of a batch, which a consumer has yet to process. */
async function declareLost(http: RecordingClient, name: Round): Promise<void> {
  const stream = `damaged-${name}`;
  const { entries } = await http.send<Page>(`GET /v1/entries?stream=${stream}`);
  const [next, first, last] = entries.map(({ seq }) => seq);
  const then = [{ op: 'open_consumer', name: `${name}-damaged`, stream, next }];
  await http.send('POST /v1/txn', { then });
  await http.send('POST /v1/entries/lost', { first, last, force: true });
}

/** Leaves a removed job's ID, and a dead job that holds its group and keeps its prerequisite. */
async function keepJobs(http: RecordingClient, queue: string): Promise<void> {
  const path = `/v1/queues/${queue}`;
  await http.send(`PATCH ${path}`, { groupOrdered: true, keep: { done: 0 } });
  await http.send(`PATCH ${path}`, { keep: { cancelled: 7 }, defaults: { maxAttempts: 2 } });
  await http.send(`PATCH ${path}`, { defaults: { priority: 3 } });
  await http.send('POST /v1/jobs', [
    { ...toJob(queue, 'done'), group: 'other' },
    toJob(queue, 'needed'),
    { ...toJob(queue, 'dead'), group: 'g', after: [`${queue}-needed`] },
  ]);
  for (const { id, token } of await claim(http, queue)) {
    const guard = { op: 'guard', job: id, token };
    const then = [guard, { op: 'put', key: `${queue}/fenced`, value: id }];
    await http.send('POST /v1/txn', { then });
    await http.send(`POST /v1/jobs/${id}/complete`, { token, result: id });
  }
  const [dead] = await claim(http, queue);
  await http.send('POST /v1/jobs', { ...toJob(queue, 'waiting'), group: 'g' });
  await http.send(`POST /v1/jobs/${queue}-dead/fail`, {
    token: dead?.token,
    error: 'x',
    retry: false,
  });
}

const toJob = (queue: string, id: string) => ({ id: `${queue}-${id}`, queue, payload: id });

async function changeInBulk(http: RecordingClient, queue: string): Promise<void> {
  await http.send('POST /v1/jobs', [toJob(queue, 'cleaned'), toJob(queue, 'cancelled')]);
  await http.send('POST /v1/jobs/bulk', { action: 'cancel', queue, state: 'ready' });
  await http.send(`POST /v1/queues/${queue}/clean`, { state: 'cancelled', limit: 1 });
}

/** Leaves a deployment that was only scaled, and so has no release to return to. */
async function scaleRelease(http: RecordingClient, name: string): Promise<void> {
  const file = 'ServiceType: Mock\nservices:\n  web:\n    image: web:1\n';
  await http.send(`POST /v1/deployments?name=${name}`, file, yaml);
  await http.send(`PATCH /v1/deployments/${name}`, { services: { web: { replicas: 0 } } });
}

/** Reads what `writeLevel19` wrote, then continues to write on top of it. */
export async function probeLevel19(cluster: TestCluster): Promise<Exchange[]> {
  const http = new RecordingClient(cluster);
  for (const name of ['snapshot', 'tail'] as const) {
    await probeJournal(http, name);
    await probeJobs(http, `${name}-held`);
    await http.send(`GET /v1/jobs?queue=${name}-bulk`);
    await http.attempt(`POST /v1/deployments/${name}-scaled/rollback`);
  }
  return [...http.exchanges, ...(await writeLevel19(cluster, 'new'))];
}

async function probeJournal(http: RecordingClient, name: Round): Promise<void> {
  const prefix = `doomed-${name}/`;
  const { entries } = await http.send<Page>(`GET /v1/entries?prefix=${prefix}`);
  // The deleted stream ended just before the other one began.
  const lastDeleted = (entries[0]?.seq ?? 0) - 1;
  await http.attempt(`GET /v1/entries?prefix=${prefix}&from=${lastDeleted}`);
  await http.attempt(`GET /v1/entries?stream=${prefix}deleted&after=${lastDeleted}`);
  await http.send(`POST /put_all?stream=${prefix}deleted&after=0`, [{ name }]);
  await http.send(`GET /v1/entries?stream=damaged-${name}`);
  await http.attempt(`GET /v1/entries?stream=damaged-${name}&after=0`);
  for (const kind of ['bereft', 'rebuilt', 'damaged'])
    await http.send(`GET /v1/consumers?name=${name}-${kind}`);
}

async function probeJobs(http: RecordingClient, queue: string): Promise<void> {
  await http.send(`GET /v1/queues/${queue}`);
  await http.send('POST /v1/jobs', { ...toJob(queue, 'done'), group: 'other' });
  await claim(http, queue);
  await http.send(`GET /v1/jobs/${queue}-dead/after`);
  await http.send(`POST /v1/jobs/${queue}-dead/retry`);
  await claim(http, queue);
}
