import { setTimeout as wait } from 'node:timers/promises';
import { formatBytes } from '../../src/common/format-bytes.ts';
import { createClient } from '../../src/sdk/client/create-client.ts';
import { startCluster } from '../../src/testing/test-cluster.ts';

/*
 * `npm run soak -- retries 15`: the SDK increments counters over HTTP at full speed for 15 minutes,
 * on three servers. Fails if a write fails, or if the counters differ from the number of writes.
 * It also appends in bursts, whose entries must get consecutive numbers in the order of the calls.
 */

const minutes = Number(process.argv[3] ?? 15);
if (!(minutes > 0)) throw new Error(`expected a duration in minutes, got ${process.argv[3]}`);
const writerCount = 128;
/** More than one request holds. */
const appendsPerBurst = 600;
const sampleIntervalMs = 2000;
const reportIntervalMs = 60_000;

/** Returns the size of the records of SDK writes and of idempotency keys, on the largest server. */
async function readTableBytes(url: string): Promise<number> {
  const text = await (await fetch(`${url}/metrics`)).text();
  const readLargest = (name: string): number => {
    const lines = text.split('\n').filter(line => !line.startsWith('#') && line.includes(name));
    if (lines.length === 0) throw new Error(`${url}/metrics has no ${name}`);
    return Math.max(...lines.map(line => Number(line.split(' ').at(-1))));
  };
  return readLargest('calls_bytes') + readLargest('server_idempotency_bytes');
}

// The smallest table, which a record per write would fill within seconds.
const limits = { idempotencyMaxBytes: 2 ** 20 };
const cluster = await startCluster({ configuration: { limits } });
const client = createClient({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
try {
  const startedAtMs = performance.now();
  const isRunning = (): boolean => performance.now() - startedAtMs < minutes * 60_000;
  const errors = new Map<string, number>();
  let calls = 0;
  let refusals = 0;
  let peakBytes = 0;
  const report = (): void => {
    const seconds = (performance.now() - startedAtMs) / 1000;
    console.log(
      `${Math.round(seconds)} s: ${calls} calls (${Math.round(calls / seconds)}/s), ` +
        `${refusals} refusals, peak table size ${formatBytes(peakBytes)}`,
    );
  };
  const write = async (key: string): Promise<number> => {
    let count = 0;
    for (; isRunning(); calls += 1) {
      try {
        await client.kv.increment(key);
        count += 1;
      } catch (error) {
        const { code = String(error) } = error as { readonly code?: string };
        refusals += 1;
        errors.set(code, (errors.get(code) ?? 0) + 1);
      }
    }
    return count;
  };
  const append = async (): Promise<void> => {
    const appendAt = async (seq: number): Promise<void> => {
      const { first } = await client.log.append([{ seq }], { stream: 'ordered' });
      if (first !== seq) throw new Error(`append ${seq} was stored as entry ${first}`);
    };
    for (let next = 1; isRunning(); next += appendsPerBurst)
      await Promise.all(
        Array.from({ length: appendsPerBurst }, (_, offset) => appendAt(next + offset)),
      );
  };
  const sample = async (): Promise<void> => {
    while (isRunning()) {
      await wait(sampleIntervalMs);
      peakBytes = Math.max(peakBytes, await readTableBytes(cluster.endpoints[0] ?? ''));
    }
  };
  setInterval(report, reportIntervalMs).unref();
  const keys = Array.from({ length: writerCount }, (_, index) => `counter-${index}`);
  const [counts] = await Promise.all([Promise.all(keys.map(write)), sample(), append()]);
  report();
  for (const [code, count] of errors) console.log(`${count} writes failed with ${code}`);
  const values = await Promise.all(keys.map(key => client.kv.increment(key, 0)));
  const wrongCount = values.filter((value, index) => value !== counts[index]).length;
  console.log(`${wrongCount} of ${writerCount} counters differ from their acknowledged writes`);
  process.exitCode = refusals === 0 && wrongCount === 0 ? 0 : 1;
} finally {
  await client.close();
  await cluster.stop();
}
