import type { TestCluster } from '../fixtures/test-cluster.ts';
import { type Exchange, RecordingClient } from './scenario.ts';

/*
 * The requests for feature level 16: trims of streams, retention rules, ordered groups of appends,
 * a consumer's error and comparisons with a number. `record-retention.ts` causes the leader's own
 * operations. Recorded responses are matched by position, so append new requests at the end of
 * `probeLevel16`.
 */

const rounds = ['snapshot', 'tail', 'new'] as const;
type Round = (typeof rounds)[number];

/** No entry may reach this age while the recorded data is in use. */
export const centuryMs = 100 * 365 * 86_400_000;
const toBatchId = (name: Round, index: number): string =>
  `00000000-0000-4000-8000-0000000000${rounds.indexOf(name)}${index}`;

/**
 * Appends the entries that the rounds trim. They must leave the Raft log before that, or the server
 * would take a snapshot to purge them, and no operations would be left to replay.
 */
export async function writeTrimmedStreams(http: RecordingClient): Promise<void> {
  for (const name of rounds) {
    for (const stream of ['whole', 'part/a', 'kept', 'part/b'])
      await http.send(`POST /put_all?stream=old-${name}/${stream}`, [{ name }, { stream }]);
  }
}

export async function writeLevel16(cluster: TestCluster, name: Round): Promise<Exchange[]> {
  const http = new RecordingClient(cluster);
  await trimStreams(http, `old-${name}/`);
  await appendGroup(http, name, `batch=${toBatchId(name, 0)}`);
  await appendGroup(http, name, `batch=${toBatchId(name, 1)}&follows=${toBatchId(name, 0)}`);
  const [consumer, key] = [`${name}-failing`, `${name}/number`];
  await http.send(`PUT /v1/kv/${key}`, '9');
  const then = [
    { op: 'put', key, value: '10' },
    { op: 'open_consumer', name: consumer, stream: `grouped-${name}` },
    { op: 'fail_consumer', name: consumer, next: 0, error: 'no paint: Grüße' },
  ];
  // As text, 9 is greater than 100.
  await http.send('POST /v1/txn', { compare: [{ key, value: 100, is: '<' }], then });
  return http.exchanges;
}

async function trimStreams(http: RecordingClient, prefix: string): Promise<void> {
  await http.send('POST /v1/entries/trim', { stream: `${prefix}whole` });
  const { entries } = await http.send<{ entries: { seq: number }[] }>(
    `GET /v1/entries?prefix=${prefix}`,
  );
  // This trim ends within a batch.
  await http.send('POST /v1/entries/trim', {
    prefix: `${prefix}part/`,
    before: entries.at(-1)?.seq,
  });
  for (const rule of ['kept', 'removed'])
    await http.send('PUT /v1/retention', { prefix: prefix + rule, maxAgeMs: centuryMs });
  await http.send(`DELETE /v1/retention?prefix=${prefix}removed`);
}

function appendGroup(http: RecordingClient, name: Round, query: string): Promise<unknown> {
  const then = [1, 2].map(n => ({ op: 'put_all', stream: `grouped-${name}`, entries: [{ n }] }));
  return http.send(`POST /v1/txn?${query}`, { then });
}

/** Reads what `writeLevel16` wrote, then continues to write on top of it. */
export async function probeLevel16(cluster: TestCluster): Promise<Exchange[]> {
  const http = new RecordingClient(cluster);
  await http.send('GET /v1/retention');
  await http.readRemaining('GET /v1/entries?from=1');
  for (const name of ['snapshot', 'tail'] as const) {
    await http.send(`GET /v1/entries?prefix=old-${name}/`);
    await http.send(`GET /v1/entries?prefix=old-${name}/&order=descend`);
    await http.readRemaining(`GET /v1/entries?stream=old-${name}/part/b&from=3`);
    await http.attempt(`POST /put_all?stream=old-${name}/whole&after=0`, [{}]);
    await http.attempt(`POST /put_all?stream=old-${name}/part/b&after=0`, [{}]);
    await http.attempt(`POST /put_all?stream=expired-${name}&after=0`, [{}]);
    await appendGroup(http, name, `follows=${toBatchId(name, 1)}`);
    await http.send(`GET /v1/entries?stream=grouped-${name}`);
    for (const kind of ['failing', 'quiet'])
      await http.send(`GET /v1/consumers?name=${name}-${kind}`);
    await http.attempt(`GET /v1/entries?stream=quiet-${name}&from=2`);
    await http.send(`GET /v1/kv/${name}/number`);
  }
  return [...http.exchanges, ...(await writeLevel16(cluster, 'new'))];
}
