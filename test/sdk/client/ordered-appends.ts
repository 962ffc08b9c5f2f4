import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import type { Client } from '../../../src/sdk/client.ts';
import { range } from './streams.ts';

/** Appends entries of mixed sizes, some with keys, without awaiting them. `stop` checks their order. */
export function startOrderedAppends({ log }: Client, stream: string, pause = () => wait(50)) {
  const calls: Promise<number>[] = [];
  let [storedCount, isStopped] = [0, false];
  let failure: unknown;
  const append = async (n: number): Promise<number> => {
    const entry = { n, text: 'x'.repeat(n % 17 === 2 ? 10_000 : 1) };
    const { first } = await log.append([entry], {
      stream,
      ...(n % 13 === 5 && { idempotencyKey: randomUUID() }),
    });
    storedCount += 1;
    return first;
  };
  const burst = (count: number): void => {
    for (const n of range(count, calls.length)) {
      const call = append(n);
      call.catch(error => {
        failure ??= error;
        isStopped = true;
      });
      calls.push(call);
    }
  };
  const loop = (async () => {
    for (; !isStopped; await pause()) burst(3);
  })();
  const stop = async (): Promise<void> => {
    isStopped = true;
    await loop;
    const seqs = await Promise.all(calls);
    const entries = await Array.fromAsync(log.scan({ stream }));
    assert.deepEqual(
      entries.map(({ seq, data }) => [data['n'], seq]),
      [...seqs.entries()],
    );
  };
  const count = (): number => {
    assert.ifError(failure);
    return storedCount;
  };
  return { burst, count, stop };
}
