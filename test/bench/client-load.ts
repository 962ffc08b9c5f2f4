import type { TextKeys } from '../../src/sdk/client.ts';
import type { HttpLoad, LoadFigures } from './http-load.ts';
import { type KeyWork, value } from './side.ts';

const key = 'bench';

/**
 * Sends the load through `gossip-raft/client` from this process. The SDK uses more CPU than h2load,
 * which discards the responses. Throws if any request fails.
 */
export async function sendByClient(
  keys: TextKeys,
  { type }: KeyWork,
  { clients, count }: HttpLoad,
): Promise<LoadFigures> {
  const send = type === 'write' ? () => keys.set(key, value) : () => keys.get(key);
  const took = new Float64Array(count);
  let next = 0;
  const startedAt = performance.now();
  await Promise.all(
    Array.from({ length: clients }, async () => {
      while (next < count) {
        const place = next;
        next += 1;
        const sentAt = performance.now();
        await send();
        took[place] = 1000 * (performance.now() - sentAt);
      }
    }),
  );
  return {
    seconds: (performance.now() - startedAt) / 1000,
    microseconds: took.sort(),
    command: `TextKeys from gossip-raft/client: ${type}, concurrency ${clients}, ${count} requests`,
  };
}
