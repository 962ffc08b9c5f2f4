import type { TextKeys } from '../../src/sdk/client.ts';
import type { HttpLoad, LoadResult } from './http-load.ts';
import { type KeyWorkload, value } from './target.ts';

const key = 'bench';

/**
 * Sends the load through `gossip-raft/client` from this process. The SDK uses more CPU than h2load,
 * which discards the responses. Throws if any request fails.
 */
export async function sendWithSdk(
  keys: TextKeys,
  { type }: KeyWorkload,
  { clients, count }: HttpLoad,
): Promise<LoadResult> {
  const send = type === 'write' ? () => keys.set(key, value) : () => keys.get(key);
  const latenciesUs = new Float64Array(count);
  let nextIndex = 0;
  const startedAt = performance.now();
  await Promise.all(
    Array.from({ length: clients }, async () => {
      while (nextIndex < count) {
        const index = nextIndex;
        nextIndex += 1;
        const sentAt = performance.now();
        await send();
        latenciesUs[index] = 1000 * (performance.now() - sentAt);
      }
    }),
  );
  return {
    seconds: (performance.now() - startedAt) / 1000,
    microseconds: latenciesUs.sort(),
  };
}
