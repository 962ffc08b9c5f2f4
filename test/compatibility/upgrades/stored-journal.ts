import assert from 'node:assert/strict';
import { setTimeout as wait } from 'node:timers/promises';
import type { ExecutionContext } from 'ava';
import { mebibyte } from '../../../src/common/types.ts';
import type { Client, ConsumerHandler } from '../../../src/sdk/client.ts';
import type { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { openClient, transports } from '../../sdk/client/conformance.ts';
import { range } from '../../sdk/client/streams.ts';
import { centuryMs } from '../level-16-scenario.ts';
import { RecordingClient } from '../scenario.ts';
import type { LoadClient, Pace } from './clients.ts';
import { storedPrefix } from './stored-keys.ts';

/* The journal that the upgraded cluster starts with. `UPGRADE_JOURNAL_MIB` sets its size. */

const { UPGRADE_JOURNAL_MIB = '4' } = process.env;
assert.match(
  UPGRADE_JOURNAL_MIB,
  /^[1-9]\d*$/,
  `UPGRADE_JOURNAL_MIB is "${UPGRADE_JOURNAL_MIB}"; pass a whole number above 0`,
);
export const journalBytes = Number(UPGRADE_JOURNAL_MIB) * mebibyte;

const entryBytes = 400;
const batchEntries = 10;
const streamCount = 100;
/** A round appends one batch to each stream. */
const roundCount = Math.ceil(journalBytes / (streamCount * batchEntries * entryBytes));
const pauseMs = 200;
const catchUpMaxMs = 600_000;

const toStream = (index: number): string => `stored/${String(index).padStart(2, '0')}`;
/** The consumers read the first stream, and new entries under the same prefix. */
const consumedPrefix = toStream(0);

type Page = { readonly entries: readonly { seq: number; data: Record<string, unknown> }[] };

/** Old entries under retention rules, with a reader, two consumers and appends that a rule trims. */
export class StoredJournal {
  /** The first entry after the old ones. */
  readonly endSeq = roundCount * streamCount * batchEntries + 1;
  /** The new entries that the short rule removes. */
  readonly trimmedSeqs = new Set<number>();
  readonly #t: ExecutionContext;
  readonly #cluster: TestCluster;
  readonly #pace: Pace;
  #consumableCount = roundCount * batchEntries;
  #slowestCallMs = 0;

  constructor(t: ExecutionContext, cluster: TestCluster, pace: Pace) {
    this.#t = t;
    this.#cluster = cluster;
    this.#pace = pace;
  }

  /** Writes the old entries to an empty journal, and sets the rules. */
  async write(): Promise<void> {
    const text = 'x'.repeat(entryBytes - '{"round":0,"text":""},'.length);
    for (const round of range(roundCount)) {
      const entries = range(batchEntries).map(() => ({ round, text }));
      const then = range(streamCount).map(n => ({ op: 'put_all', stream: toStream(n), entries }));
      await this.#http.send('POST /v1/txn', { then });
    }
    await this.#http.send('PUT /v1/retention', { prefix: 'stored/', maxAgeMs: centuryMs });
    await this.#http.send('PUT /v1/retention', { prefix: 'brief/', maxAgeMs: 2000 });
  }

  /** The clients must stop in this order, so that the consumers can catch up. */
  startClients(): LoadClient[] {
    const { log } = this.#open('http');
    const append = async (): Promise<void> => {
      await log.append([{}, {}, {}], { stream: `${consumedPrefix}-new` });
      this.#consumableCount += 3;
      this.trimmedSeqs.add((await log.append([{}], { stream: 'brief/a' })).first);
    };
    const read = (count: number) => readBatch(count, log);
    return [this.#repeat(append), this.#repeat(read), ...transports.map(this.#consume)];
  }

  /** Checks that each server has applied the short rule, and has a sample of the old streams whole. */
  async check(): Promise<void> {
    this.#t.log(`slowest call on the stored journal: ${this.#slowestCallMs} ms`);
    for (const server of this.#cluster.ids) {
      const read = (query: string) =>
        this.#http.send<Page>(`GET /v1/entries?server=${server}&${query}`);
      const isTrimmed = async () => (await read('prefix=brief/')).entries.length === 0;
      await until(`the rule to trim on ${server}`, isTrimmed);
      for (const stream of [0, streamCount / 2, streamCount - 1])
        for (let first = 0; first < roundCount; first += 100) {
          const from = 1 + first * streamCount * batchEntries;
          const page = await read(`stream=${toStream(stream)}&from=${from}&limit=1000`);
          assertRounds(page, stream, range(Math.min(100, roundCount - first), first));
        }
    }
  }

  /** A new client each time, because it keeps every response. */
  get #http(): RecordingClient {
    return new RecordingClient(this.#cluster);
  }

  #open(transport: (typeof transports)[number]): Client {
    const client = openClient(this.#cluster, transport);
    this.#t.teardown(() => client.close());
    return client;
  }

  #repeat(call: (count: number) => Promise<void>): LoadClient {
    let [count, isStopped] = [0, false];
    const loop = this.#t.notThrowsAsync(async () => {
      for (; !isStopped && this.#cluster.isRunning; count += 1) {
        const elapsedMs = await measureMs(() => call(count));
        this.#slowestCallMs = Math.max(this.#slowestCallMs, elapsedMs);
        await wait(pauseMs / 2).then(this.#pace.pause);
      }
    });
    const stop = async (): Promise<void> => {
      isStopped = true;
      await loop;
    };
    return { count: () => count, stop };
  }

  /** Counts each entry once, in the transaction that moves the consumer. */
  readonly #consume = (transport: (typeof transports)[number]): LoadClient => {
    const { log, kv } = this.#open(transport);
    const [key, controller] = [`${storedPrefix}consumed-${transport}`, new AbortController()];
    const errors: unknown[] = [];
    let [count, isStopping] = [0, false];
    const handle: ConsumerHandler = async ({ length }, { commit }) => {
      await commit({ success: [{ op: 'increment', key, by: length }] });
      count += length;
      // A large backlog then lasts through the upgrade.
      if (!isStopping) await wait(pauseMs);
    };
    const consuming = log
      .consume(`stored-${transport}`, handle, {
        prefix: consumedPrefix,
        limit: batchEntries,
        // The lock must outlast the restart of the only gateway.
        ttlMs: 60_000,
        signal: controller.signal,
        onError: error => errors.push(error),
      })
      .catch((error: unknown) => controller.signal.aborted || errors.push(error));
    const stop = async (): Promise<void> => {
      isStopping = true;
      const isDone = () => count >= this.#consumableCount || errors.length > 0;
      await until('the consumer to catch up', isDone, catchUpMaxMs);
      controller.abort();
      await consuming;
      this.#t.deepEqual(errors, []);
      this.#t.is(Number((await kv.get(key))?.value), this.#consumableCount);
    };
    return { count: () => count, stop };
  };
}

/** Checks one old batch. Consecutive calls land in different files. */
async function readBatch(count: number, log: Client['log']) {
  const [stream, round] = [1 + (count % (streamCount - 1)), (count * 7919) % roundCount];
  const filter = count % 2 ? { stream: toStream(stream) } : { prefix: toStream(stream) };
  const from = 1 + round * streamCount * batchEntries;
  assertRounds(await log.read({ ...filter, from, limit: batchEntries }), stream, [round]);
}

async function measureMs(call: () => Promise<void>): Promise<number> {
  const startedAt = performance.now();
  await call();
  return Math.round(performance.now() - startedAt);
}

function assertRounds({ entries }: Page, stream: number, rounds: readonly number[]): void {
  assert.deepEqual(
    entries.map(({ seq, data }) => [seq, data['round']]),
    rounds.flatMap(round =>
      range(batchEntries, 1 + (round * streamCount + stream) * batchEntries).map(seq => [
        seq,
        round,
      ]),
    ),
  );
}
