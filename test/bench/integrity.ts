import type { EntryBody, HttpResponse, TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { type BenchOptions, type OwnSystem, startWarmCluster } from './bursts.ts';
import { type Group, onceSchedule } from './comparison/row.ts';
import { type Metrics, summarizeLatencies, toSample } from './metrics.ts';
import type { IntegrityRow } from './suites.ts';
import { deadlineHeaders } from './target.ts';

const clients = 32;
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
export const createIntegrityGroup = (
  rows: readonly IntegrityRow[],
  bench: BenchOptions,
): Group<OwnSystem> => ({
  start: async scope => [await startWarmCluster(scope, bench)],
  rows: rows.map(row => ({
    name: row.name,
    unit: 'per second',
    schedule: onceSchedule,
    prepare:
      ({ cluster }) =>
      async () =>
        toSample(await appendAndCheck(cluster, row, bench), 'rate'),
  })),
});

async function appendAndCheck(
  cluster: TestCluster,
  row: IntegrityRow,
  { scale }: BenchOptions,
): Promise<Metrics> {
  const length = Math.max(clients, Math.round(row.objects * scale));
  const messages = Array.from({ length }, (_, index) =>
    createMessage(`${row.name}/${index}`, row.bytes),
  );
  const { last } = (await cluster.get<{ last: number }>('/v1/entries?limit=1')).body;
  const startedAt = performance.now();
  const sent = await sendEach(cluster, messages, row.killsLeader ?? false);
  const rate = length / ((performance.now() - startedAt) / 1000);
  const outcomes = countOutcomes(messages, sent, await readEntriesFrom(cluster, last + 1));
  rejectAnomalies(outcomes, row);
  return { ...outcomes, rate, ...summarizeLatencies(Float64Array.from(sent.microseconds).sort()) };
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
  for (let from: number | null = first; from !== null;) {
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

/** Failed writes are allowed only in rows that kill the leader. */
function rejectAnomalies(outcomes: Metrics, { killsLeader }: IntegrityRow): void {
  const forbidden = ['lost', 'doubled', 'phantoms', ...(killsLeader ? [] : ['refused', 'unknown'])];
  const found = Object.entries(outcomes).filter(
    ([name, count]) => forbidden.includes(name) && count > 0,
  );
  if (found.length > 0) throw new Error(found.map(([name, count]) => `${count} ${name}`).join());
}
