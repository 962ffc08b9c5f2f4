import { setTimeout as wait } from 'node:timers/promises';
import type { ConsumerHandler } from '../../../src/sdk/client/consumers/consumer-options.ts';
import { until } from '../../fixtures/until.ts';
import { consumedPrefix } from './journal-model.ts';
import { repeat, type WorkloadContext } from './workload.ts';

const key = 'consumed';
/** Each contender stops after this time, so that the other takes over. */
const activeMs = [47_000, 71_000];

/**
 * Starts two contenders for a consumer, which counts its entries in a key. That key must always
 * agree with the model. Returns a function that awaits a last count.
 */
export async function startConsumers({
  client,
  recorder,
  journal,
}: WorkloadContext): Promise<(last: number) => Promise<void>> {
  const keys = client.kv.text();
  await keys.put(key, '0');
  const handle: ConsumerHandler = async (entries, { commit }) => {
    const { results } = await commit({ success: [{ op: 'increment', key, by: entries.length }] });
    const seq = entries.at(-1)?.seq ?? 0;
    recorder.check(
      results[0] === journal.countConsumed(seq),
      `the consumer has counted ${results[0]} at entry ${seq}`,
    );
    recorder.count('consumed batches');
    await wait(200);
  };
  const stopper = new AbortController();
  const onError = (): void => recorder.count('consumer retries');
  const contend = async (durationMs: number): Promise<void> => {
    const signal = AbortSignal.timeout(durationMs);
    await client.log
      .consume('counter', handle, {
        prefix: consumedPrefix,
        from: journal.start + 1,
        signal,
        onError,
      })
      .catch(error => recorder.check(signal.aborted, `the consumer ended: ${error}`));
  };
  // They end when the campaign closes the client.
  for (const durationMs of activeMs) void repeat(stopper.signal, 1000, () => contend(durationMs));
  return async last => {
    const hasReached = async () => (await keys.get(key))?.value === String(last);
    await until(`the consumer to reach ${last}`, hasReached, 90_000).finally(() => stopper.abort());
  };
}
