import type { JobsState } from '../../machines/jobs/state.ts';
import type { ClaimRequest } from '../../machines/jobs/worker-operations.ts';
import { type Command, encodeCommand } from '../../machines/runtime/command.ts';
import type { Operation } from '../../machines/runtime/registry.ts';

export const encodeClaim = (waiters: readonly { readonly request: ClaimRequest }[]): Uint8Array =>
  encodeTick({ op: 'jobs.claim', takers: waiters.map(({ request }) => request) });

export const encodeTick = (operation: Operation): Uint8Array =>
  encodeCommand({ type: 'tick', idempotencyMaxBytes: undefined, operations: [operation] });

/**
 * Counts, by queue, the jobs that will be claimable once the commands are applied. Queues with
 * their own settings are skipped, because the effect of the settings is known only after apply.
 */
export function countNewlyReady(
  commands: readonly Command[],
  { configured }: JobsState,
): ReadonlyMap<string, number> {
  const readyCounts = new Map<string, number>();
  const items = commands.flatMap(command => (command.type === 'transact' ? command.items : []));
  for (const operation of items.flatMap(({ transaction }) => transaction.success)) {
    for (const job of operation.op === 'jobs.add' ? operation.jobs : []) {
      const { queue, delayMs, startsAtMs, after } = job;
      const isReady = delayMs + startsAtMs === 0 && after === undefined;
      if (isReady && configured.get(queue) === undefined)
        readyCounts.set(queue, (readyCounts.get(queue) ?? 0) + 1);
    }
  }
  return readyCounts;
}
