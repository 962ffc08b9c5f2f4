import { setTimeout as wait } from 'node:timers/promises';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { singleOperation } from '../../machines/runtime/transaction.ts';

/** Short, because the whole cluster may be shutting down. */
const requestTimeoutMs = 3000;
const pollMs = 250;
const readOptions = { consistency: 'lease' } as const;

/**
 * Moves the instances that would stop with the server `node`, and waits until each replacement has
 * taken over or failed. Returns the reason if it cannot start or finish in time.
 */
export async function moveFencedInstances(
  client: ClusterClient,
  node: string,
  timeoutMs: number,
): Promise<string | undefined> {
  const deadlineMs = performance.now() + timeoutMs;
  try {
    const transaction = singleOperation({ op: 'services.vacate', node });
    await client.transact(transaction, { timeoutMs: requestTimeoutMs });
    for (;;) {
      const ids = await listMoving(client, node);
      if (ids.length === 0) return undefined;
      if (performance.now() > deadlineMs)
        return `${node} stops before the move of ${ids.join(', ')} has finished`;
      await wait(pollMs);
    }
  } catch (error) {
    return `${node} stops without moving its single instances first: ${(error as Error).message}`;
  }
}

async function listMoving(client: ClusterClient, node: string): Promise<string[]> {
  const all = { node: undefined };
  const { answer } = await client.query('services.instances', all, readOptions, requestTimeoutMs);
  const replacedIds = new Set(answer.instances.map(({ replaces }) => replaces));
  return answer.instances
    .filter(entry => entry.node === node && entry.state !== 'stopping' && replacedIds.has(entry.id))
    .map(({ id }) => id);
}
