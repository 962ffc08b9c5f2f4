import { setTimeout as wait } from 'node:timers/promises';
import type { Client } from '../../../src/sdk/client.ts';
import { until } from '../../fixtures/until.ts';
import { indexes, type System } from './systems.ts';

const writerCount = 8;
const retryDelayMs = 250;
const eventIntervalMs = 2000;

export type Outcome = {
  writes: number;
  longestGapMs: number;
  lastTerm: number;
  /** Failed calls, a lost lock, and a consumer that did not get every event. */
  readonly failures: string[];
};

/** Runs `scenario` beside the writers and, if the system has an SDK, a lock and a consumer. */
export async function runUsers(
  system: System,
  pauseMs: number,
  scenario: () => Promise<void>,
): Promise<Outcome> {
  const outcome: Outcome = { writes: 0, longestGapMs: 0, lastTerm: 0, failures: [] };
  const fail = (error: unknown): void => void outcome.failures.push(String(error));
  const client = system.createClient?.();
  try {
    const finishSdkUsers = client && (await startSdkUsers(client, fail));
    let [isRunning, writtenAtMs] = [true, performance.now()];
    const recordGap = (): void => {
      outcome.longestGapMs = Math.max(outcome.longestGapMs, performance.now() - writtenAtMs);
      writtenAtMs = performance.now();
    };
    const writers = Array.from({ length: writerCount }, async (_, index) => {
      while (isRunning) {
        const term = await system.write(index % indexes.length).catch(fail);
        if (typeof term === 'number') {
          recordGap();
          outcome.writes += 1;
          outcome.lastTerm = Math.max(outcome.lastTerm, term);
        }
        await wait(typeof term === 'number' ? pauseMs : retryDelayMs);
      }
    });
    await scenario().catch(fail);
    isRunning = false;
    await Promise.all(writers);
    recordGap();
    await finishSdkUsers?.().catch(fail);
    return structuredClone(outcome);
  } finally {
    await client?.close();
  }
}

/** Holds a lock, and consumes a stream to which it appends. Returns the function that checks both. */
async function startSdkUsers(
  client: Client,
  fail: (error: unknown) => void,
): Promise<() => Promise<void>> {
  const stream = 'events';
  const lock = await client.locks.acquire('lock');
  const consumed = new Set<number>();
  client.log
    .consume(
      'consumer',
      async (entries, { commit }) => {
        await commit();
        for (const { seq } of entries) consumed.add(seq);
      },
      { stream, onError: fail },
    )
    .catch(fail);
  let isRunning = true;
  const appending = (async () => {
    let count = 0;
    for (; isRunning; count += 1) {
      await client.log.append([{ count }], { stream }).catch(fail);
      await wait(eventIntervalMs);
    }
    return count;
  })();
  return async () => {
    isRunning = false;
    const count = await appending;
    await until('the consumer to catch up', () => consumed.size === count);
    lock.signal.throwIfAborted();
  };
}
