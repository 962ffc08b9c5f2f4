import type { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { centuryMs } from './level-16-scenario.ts';
import { type Exchange, RecordingClient } from './scenario.ts';

/*
 * The requests for feature level 17: appends with a trace context, groups that repeat an idempotency
 * key, rules with a size, trims by group and the entries that consumers miss. `record-retention.ts`
 * makes a rule outlast the journal's limit. Packed streams change only a memory estimate, which is not
 * stored. Recorded responses are matched by position, so append new requests at the end of
 * `probeLevel17`.
 */

const rounds = ['snapshot', 'tail', 'new'] as const;
type Round = (typeof rounds)[number];
type Page = { entries: { seq: number }[] };

const toBatchId = (name: Round, index: number): string =>
  `00000000-0000-4000-8000-0000000017${rounds.indexOf(name)}${index}`;

/** Appends the entries that the rounds' rules trim. Like `writeTrimmedStreams`, it must come first. */
export async function writeAgedStreams(http: RecordingClient): Promise<void> {
  for (const name of rounds) {
    for (const stream of ['brief/a', 'kept', 'brief/b'])
      await http.send(`POST /put_all?stream=aged-${name}/${stream}`, [{ name }, { stream }]);
  }
}

export async function writeLevel17(cluster: TestCluster, name: Round): Promise<Exchange[]> {
  const http = new RecordingClient(cluster);
  await appendWithTraces(http, name);
  // The second group stores nothing, but later ones can follow it.
  const key = { 'idempotency-key': `${name}-repeated` };
  await appendGroup(http, name, `batch=${toBatchId(name, 0)}`, key);
  await appendGroup(http, name, `batch=${toBatchId(name, 1)}&follows=${toBatchId(name, 0)}`, key);
  await missEntries(cluster, http, name);
  return http.exchanges;
}

function appendWithTraces(http: RecordingClient, name: Round): Promise<unknown> {
  const trace = { traceparent: `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01`, baggage: 'to=Grüße' };
  const stream = `traced-${name}`;
  const then = [
    { op: 'put_all', entries: [{ n: 1 }, { n: 2 }], trace, stream, after: 0 },
    { op: 'put_all', entries: [{ n: 3 }], trace },
    { op: 'put_all', entries: [{ n: 4 }], stream },
  ];
  return http.send('POST /v1/txn', { then });
}

function appendGroup(http: RecordingClient, name: Round, query: string, headers = {}) {
  const then = [{ op: 'put_all', stream: `repeated-${name}`, entries: [{ name }] }];
  return http.send(`POST /v1/txn?${query}`, { then }, headers);
}

/** Lets a rule within a sized rule trim the entries of two consumers, and accepts one's loss. */
async function missEntries(cluster: TestCluster, http: RecordingClient, name: Round) {
  const prefix = `aged-${name}/`;
  const { entries } = await http.send<Page>(`GET /v1/entries?prefix=${prefix}`);
  const open = { op: 'open_consumer', prefix, next: entries[0]?.seq };
  const then = ['late', 'excused'].map(kind => ({ ...open, name: `${name}-${kind}` }));
  await http.send('POST /v1/txn', { then });
  await http.send('PUT /v1/retention', { prefix, maxAgeMs: centuryMs, maxBytes: 2 ** 30 });
  await http.send('PUT /v1/retention', { prefix: `${prefix}brief/`, maxAgeMs: 1000 });
  // The number of these requests varies, so they must not be recorded.
  const poller = new RecordingClient(cluster);
  await until('the trim of the group', async () => {
    const page = await poller.send<Page>(`GET /v1/entries?prefix=${prefix}brief/`);
    return page.entries.length === 0;
  });
  // Only 0.9.0 and 0.10.0 have this route.
  await http.attempt(`DELETE /v1/consumers/missed?name=${name}-excused`);
  await readLosses(http, name);
}

async function readLosses(http: RecordingClient, name: Round): Promise<void> {
  await http.send(`GET /v1/entries?prefix=aged-${name}/`);
  for (const kind of ['late', 'excused']) await http.send(`GET /v1/consumers?name=${name}-${kind}`);
}

/** Until the server has measured its files, `GET /v1/retention` omits the oldest entries. */
export function waitForGroupSizes(cluster: TestCluster): Promise<unknown> {
  const http = new RecordingClient(cluster);
  return until('the sizes of the groups', async () => {
    const { measuring } = await http.send<{ measuring?: true }>('GET /v1/retention');
    return measuring !== true;
  });
}

/** Reads what `writeLevel17` wrote, then continues to write on top of it. */
export async function probeLevel17(cluster: TestCluster): Promise<Exchange[]> {
  const http = new RecordingClient(cluster);
  for (const name of ['snapshot', 'tail'] as const) {
    const { entries } = await http.send<Page>(`GET /v1/entries?stream=traced-${name}`);
    // The floor of a rule from below level 19 may lie beyond this position.
    await http.readRemaining(`GET /v1/entries?from=${entries[0]?.seq}&limit=4`);
    await appendGroup(http, name, `follows=${toBatchId(name, 1)}`);
    await http.send(`GET /v1/entries?stream=repeated-${name}`);
    await readLosses(http, name);
    await http.attempt(`POST /put_all?stream=aged-${name}/kept&after=0`, [{}]);
  }
  for (const stream of ['outlasting/a', 'expired-groups'])
    await http.attempt(`GET /v1/entries?stream=${stream}`);
  await http.send('GET /v1/streams?prefix=aged-');
  return [...http.exchanges, ...(await writeLevel17(cluster, 'new'))];
}
