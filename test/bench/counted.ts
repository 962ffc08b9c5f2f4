import { Owner } from '../fixtures/owner.ts';
import { type Answer, type EntryBody, TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { aPut, type Bench, warmUp } from './bursts.ts';
import { type Figures, latenciesOf } from './figures.ts';
import { requestsFor } from './own-side.ts';
import { patience } from './side.ts';
import type { CountedRow } from './suites.ts';

const clients = 32;
const runsMax = 3;
const patienceMs = 600_000;

/** The outcome of a write as reported to the client. */
type Outcome = 'acknowledged' | 'refused' | 'unknown';
type Sent = { readonly outcomes: ReadonlyMap<string, Outcome>; readonly microseconds: number[] };
type Message = { readonly id: string; readonly text: string };

/**
 * Appends objects with unique IDs, then checks the journal for lost, duplicate and phantom entries.
 */
export async function runCounted(
  suite: string,
  rows: readonly CountedRow[],
  bench: Bench,
): Promise<void> {
  const owner = new Owner();
  try {
    const cluster = await TestCluster.start(owner, { timing: 'default' });
    let from = 1 + (await warmUp(requestsFor(aPut, cluster.url), bench));
    for (const row of rows) {
      const runs: Figures[] = [];
      const count = Math.max(clients, Math.round(row.objects * bench.scale));
      for (let run = 0; run < Math.min(bench.runs, runsMax); run += 1) {
        const messages = Array.from({ length: count }, (_, place) =>
          messageOf(`${row.name}/${run}/${place}`, row.bytes),
        );
        const startedAt = performance.now();
        const sent = await sendEach(cluster, messages, row.killsLeader ?? false);
        const rate = count / ((performance.now() - startedAt) / 1000);
        const entries = await entriesFrom(cluster, from);
        from = (entries.at(-1)?.seq ?? from - 1) + 1;
        const latencies = latenciesOf(Float64Array.from(sent.microseconds).sort());
        runs.push({ ...fatesOf(messages, sent, entries), rate, ...latencies });
      }
      const command = `${clients} clients, POST /put_all with one object`;
      const result = { suite, row: row.name, side: 'gossip-raft', command, runs };
      const problem = problemOf(runs, row);
      bench.done(problem === undefined ? result : { ...result, problem });
    }
  } finally {
    await owner.end();
  }
}

function messageOf(id: string, bytes: number): Message {
  const shortest = JSON.stringify({ id, t: '' }).length;
  return { id, text: JSON.stringify({ id, t: 'x'.repeat(Math.max(0, bytes - shortest)) }) };
}

async function sendEach(
  cluster: TestCluster,
  messages: readonly Message[],
  killsLeader: boolean,
): Promise<Sent> {
  const outcomes = new Map<string, Outcome>();
  const microseconds: number[] = [];
  let next = 0;
  const send = async (): Promise<void> => {
    for (let one = messages[next]; one !== undefined; one = messages[next]) {
      next += 1;
      const sentAt = performance.now();
      outcomes.set(one.id, await put(cluster, one.text));
      microseconds.push(1000 * (performance.now() - sentAt));
    }
  };
  const killing = async (): Promise<void> => {
    await until(
      'half of the messages to be sent',
      () => outcomes.size >= messages.length / 2,
      patienceMs,
    );
    const leader = await cluster.leader();
    await cluster.kill(leader);
    cluster.startServer(leader);
  };
  const senders = Array.from({ length: clients }, send);
  await Promise.all(killsLeader ? [...senders, killing()] : senders);
  return { outcomes, microseconds };
}

async function put(cluster: TestCluster, text: string): Promise<Outcome> {
  const answer = await cluster.put(`[${text}]`, patience).catch(() => undefined);
  if (answer?.status === 200) return 'acknowledged';
  return answer?.body['outcome'] === 'rejected' ? 'refused' : 'unknown';
}

async function entriesFrom(cluster: TestCluster, first: number): Promise<readonly EntryBody[]> {
  const all: EntryBody[] = [];
  for (let from: number | null = first; from !== null; ) {
    const { status, body }: Answer<{ entries: EntryBody[]; next: number | null }> =
      await cluster.get(`/v1/entries?from=${from}&limit=5000`);
    if (status !== 200) throw new Error(`reading the journal failed: ${JSON.stringify(body)}`);
    all.push(...body.entries);
    from = body.next;
  }
  return all;
}

/** Counts the outcomes. An object that was altered counts both as lost and as a phantom. */
function fatesOf(
  messages: readonly Message[],
  { outcomes }: Sent,
  entries: readonly EntryBody[],
): Figures {
  const found = new Map<string, number>();
  for (const { data } of entries) {
    const text = JSON.stringify(data);
    found.set(text, (found.get(text) ?? 0) + 1);
  }
  const with_ = (wanted: Outcome): readonly Message[] =>
    messages.filter(({ id }) => outcomes.get(id) === wanted);
  const refused = new Set(with_('refused').map(({ text }) => text));
  const sent = new Set(messages.map(({ text }) => text));
  return {
    ...{ acknowledged: with_('acknowledged').length, refused: refused.size },
    unknown: with_('unknown').length,
    lost: with_('acknowledged').filter(({ text }) => !found.has(text)).length,
    doubled: [...found.values()].filter(times => times > 1).length,
    phantoms: [...found.keys()].filter(text => refused.has(text) || !sent.has(text)).length,
  };
}

/** Describes any anomalies. Failed writes are allowed only in rows that kill the leader. */
function problemOf(runs: readonly Figures[], { killsLeader }: CountedRow): string | undefined {
  const wrong = ['lost', 'doubled', 'phantoms', ...(killsLeader ? [] : ['refused', 'unknown'])];
  const found = runs.flatMap(run =>
    Object.entries(run).filter(([name, count]) => wrong.includes(name) && count > 0),
  );
  return found.length === 0 ? undefined : found.map(([name, count]) => `${count} ${name}`).join();
}
