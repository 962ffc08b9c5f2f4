import { setTimeout as wait } from 'node:timers/promises';
import type { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { startConsumers } from './consumers.ts';
import {
  consumedPrefix,
  type Entry,
  expiringPrefix,
  ruleAgeMs,
  trimmedPrefix,
} from './journal-model.ts';
import { ExactCounter } from './recorder.ts';
import { followNumbers, padding, repeat, type Workload, type WorkloadContext } from './workload.ts';

const streams = [
  ...Array.from({ length: 10 }, (_, index) => `${consumedPrefix}${index}`),
  ...[trimmedPrefix, expiringPrefix].flatMap(prefix => [`${prefix}a`, `${prefix}b`]),
  // These sort directly before and after the prefixes.
  ...['trimmed', 'trimmed0', 'expiring', 'expiring0'],
];
const trimPauseMs = 20_000;
/** The leader applies a rule within a minute. */
const expiryMaxMs = ruleAgeMs + 90_000;

export const appendAndTail: Workload = async context => {
  const { client, pinnedClient, recorder, journal, signal } = context;
  const counter = new ExactCounter('journal appends', recorder);
  counter.value = journal.start;
  const followers = [client, pinnedClient]
    // A trim can overtake a tail during a fault. The model knows which entries it may then lack.
    .map(({ log }) => log.tail({ from: journal.start + 1, allowTruncated: true }))
    .map(tail => followNumbers('tailed entries', tail, ({ seq }) => seq, recorder, journal));
  const awaitConsumed = await startConsumers(context);
  const append = (stream = ''): Promise<void> =>
    journal.append(stream, async () => {
      await counter.increment(
        async () => (await client.log.append([{ padding }], { stream })).last,
      );
      return counter.value;
    });
  await repeat(signal, 25, round => append(streams[round % streams.length]));
  // The tail could skip a last entry that is trimmed.
  await append(streams[0]);
  for (const awaitLast of followers) await awaitLast(journal.last);
  await awaitConsumed(journal.countConsumed(journal.last));
};

/** Trims one prefix explicitly and another by a rule, during all faults. */
export const trimPrefixes: Workload = async context => {
  const { soak, client, recorder, journal, signal } = context;
  await soak.call('PUT', '/v1/retention', { prefix: expiringPrefix, maxAgeMs: ruleAgeMs });
  await repeat(signal, trimPauseMs, async round => {
    // Before the trim, which would hide an entry that has returned. A fault can fail the read.
    await checkJournal(context, soak.cluster).catch(() => recorder.count('failed journal reads'));
    // Every second trim leaves each stream an entry.
    const before = journal.last + 1 - (round % 2) * streams.length;
    if (before <= journal.start) return;
    const trim = () => client.log.trim({ prefix: trimmedPrefix, before });
    await journal.trim(before, () => recorder.persist('prefix trims', trim));
  });
  const countOf = (name: string): number => recorder.counts[name] ?? 0;
  recorder.check(
    countOf('journal checks of the cluster') > countOf('failed journal reads'),
    'most reads of the journal failed, so it was hardly checked',
  );
  const hasExpired = async (): Promise<boolean> =>
    (await client.log.streams({ prefix: expiringPrefix })).streams.length === 0 ||
    wait(1000, false);
  await until('the rule to trim all its entries', hasExpired, expiryMaxMs);
  // In the restored cluster, the rule would trim any entry that has returned.
  await soak.call('DELETE', `/v1/retention?prefix=${expiringPrefix}`);
  await checkJournal(context, soak.cluster);
};

/** Compares the journal of a cluster, or of one of its servers, with the model. */
export async function checkJournal(
  { soak, journal, recorder }: WorkloadContext,
  cluster: TestCluster,
  server?: string,
): Promise<void> {
  const { last } = journal;
  const violations = journal.check(await readJournal(cluster, journal.start + 1, server), last);
  const source = cluster === soak.cluster ? (server ?? 'the cluster') : 'the restored backup';
  const examples = violations.slice(0, 5).join('; ');
  recorder.check(
    violations.length === 0,
    `${violations.length} wrong entries in ${source}: ${examples}`,
  );
  recorder.count(`journal checks of ${source}`);
}

type Page = {
  readonly entries: Entry[];
  readonly next: number | null;
  readonly first_kept: number;
};

async function readJournal(cluster: TestCluster, first: number, server?: string): Promise<Entry[]> {
  const suffix = server === undefined ? '' : `&server=${server}`;
  let entries: Entry[] = [];
  for (let from: number | null = first; from !== null;) {
    const path: string = `/v1/entries?from=${from}&limit=5000&allowTruncated=true${suffix}`;
    const { status, body } = await cluster.get<Page>(path);
    if (status !== 200) throw new Error(`GET ${path}: ${JSON.stringify(body)}`);
    // The limit on the whole journal can overtake the read.
    if (body.first_kept > from) entries = [];
    entries.push(...body.entries);
    from = body.next;
  }
  return entries;
}
