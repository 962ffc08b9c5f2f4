import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { type EntryBody, type HttpResponse, TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { type BenchOptions, singlePut, warmUp } from './bursts.ts';
import { buildRequests } from './gossip-raft-target.ts';
import { type Metrics, summarizeLatencies } from './metrics.ts';
import type { IntegrityRow } from './suites.ts';
import { deadlineHeaders } from './target.ts';

const clients = 32;
const runsMax = 3;
const timeoutMs = 600_000;

/** The outcome of a write as reported to the client. */
type Outcome = 'acknowledged' | 'refused' | 'unknown';
type SendResults = {
  readonly outcomes: ReadonlyMap<string, Outcome>;
  readonly microseconds: number[];
};
type Message = { readonly id: string; readonly text: string };

/**
 * Appends objects with unique IDs, then checks the journal for lost, duplicate and phantom entries.
 */
export async function runIntegrity(
  suite: string,
  rows: readonly IntegrityRow[],
  bench: BenchOptions,
): Promise<void> {
  const scope = new TeardownScope();
  try {
    const cluster = await TestCluster.start(scope, { timing: 'default' });
    let from = 1 + (await warmUp(buildRequests(singlePut, cluster.url), bench));
    for (const row of rows) {
      const runs: Metrics[] = [];
      const count = Math.max(clients, Math.round(row.objects * bench.scale));
      for (let run = 0; run < Math.min(bench.runs, runsMax); run += 1) {
        const messages = Array.from({ length: count }, (_, index) =>
          createMessage(`${row.name}/${run}/${index}`, row.bytes),
        );
        const startedAt = performance.now();
        const sent = await sendEach(cluster, messages, row.killsLeader ?? false);
        const rate = count / ((performance.now() - startedAt) / 1000);
        const entries = await readEntriesFrom(cluster, from);
        from = (entries.at(-1)?.seq ?? from - 1) + 1;
        const latencies = summarizeLatencies(Float64Array.from(sent.microseconds).sort());
        runs.push({ ...countOutcomes(messages, sent, entries), rate, ...latencies });
      }
      const command = `${clients} clients, POST /put_all with one object`;
      const result = { suite, row: row.name, side: 'gossip-raft', command, runs };
      const problem = describeAnomalies(runs, row);
      bench.onResults(problem === undefined ? result : { ...result, problem });
    }
  } finally {
    await scope.end();
  }
}

function createMessage(id: string, bytes: number): Message {
  const overheadBytes = JSON.stringify({ id, t: '' }).length;
  return { id, text: JSON.stringify({ id, t: 'x'.repeat(Math.max(0, bytes - overheadBytes)) }) };
}

async function sendEach(
  cluster: TestCluster,
  messages: readonly Message[],
  killsLeader: boolean,
): Promise<SendResults> {
  const outcomes = new Map<string, Outcome>();
  const microseconds: number[] = [];
  let nextIndex = 0;
  const send = async (): Promise<void> => {
    for (let message = messages[nextIndex]; message !== undefined; message = messages[nextIndex]) {
      nextIndex += 1;
      const sentAt = performance.now();
      outcomes.set(message.id, await put(cluster, message.text));
      microseconds.push(1000 * (performance.now() - sentAt));
    }
  };
  const killLeaderHalfway = async (): Promise<void> => {
    await until(
      'half of the messages to be sent',
      () => outcomes.size >= messages.length / 2,
      timeoutMs,
    );
    const leader = await cluster.leader();
    await cluster.kill(leader);
    cluster.startServer(leader);
  };
  const senders = Array.from({ length: clients }, send);
  await Promise.all(killsLeader ? [...senders, killLeaderHalfway()] : senders);
  return { outcomes, microseconds };
}

async function put(cluster: TestCluster, text: string): Promise<Outcome> {
  const response = await cluster.put(`[${text}]`, deadlineHeaders).catch(() => undefined);
  if (response?.status === 200) return 'acknowledged';
  return response?.body['outcome'] === 'rejected' ? 'refused' : 'unknown';
}

async function readEntriesFrom(cluster: TestCluster, first: number): Promise<readonly EntryBody[]> {
  const allEntries: EntryBody[] = [];
  for (let from: number | null = first; from !== null; ) {
    const { status, body }: HttpResponse<{ entries: EntryBody[]; next: number | null }> =
      await cluster.get(`/v1/entries?from=${from}&limit=5000`);
    if (status !== 200) throw new Error(`reading the journal failed: ${JSON.stringify(body)}`);
    allEntries.push(...body.entries);
    from = body.next;
  }
  return allEntries;
}

/** Counts the outcomes. An object that was altered counts both as lost and as a phantom. */
function countOutcomes(
  messages: readonly Message[],
  { outcomes }: SendResults,
  entries: readonly EntryBody[],
): Metrics {
  const found = new Map<string, number>();
  for (const { data } of entries) {
    const text = JSON.stringify(data);
    found.set(text, (found.get(text) ?? 0) + 1);
  }
  const withOutcome = (outcome: Outcome): readonly Message[] =>
    messages.filter(({ id }) => outcomes.get(id) === outcome);
  const refusedTexts = new Set(withOutcome('refused').map(({ text }) => text));
  const sent = new Set(messages.map(({ text }) => text));
  return {
    ...{ acknowledged: withOutcome('acknowledged').length, refused: refusedTexts.size },
    unknown: withOutcome('unknown').length,
    lost: withOutcome('acknowledged').filter(({ text }) => !found.has(text)).length,
    doubled: [...found.values()].filter(times => times > 1).length,
    phantoms: [...found.keys()].filter(text => refusedTexts.has(text) || !sent.has(text)).length,
  };
}

/**
 * Describes the integrity violations in the runs, if any. Failed writes are allowed only in
 * benchmark cases that kill the leader.
 */
function describeAnomalies(
  runs: readonly Metrics[],
  { killsLeader }: IntegrityRow,
): string | undefined {
  const forbidden = ['lost', 'doubled', 'phantoms', ...(killsLeader ? [] : ['refused', 'unknown'])];
  const found = runs.flatMap(run =>
    Object.entries(run).filter(([name, count]) => forbidden.includes(name) && count > 0),
  );
  return found.length === 0 ? undefined : found.map(([name, count]) => `${count} ${name}`).join();
}
