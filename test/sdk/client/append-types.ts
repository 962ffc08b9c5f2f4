import type { Journal } from '../../../src/sdk/client/journal/journal.ts';

/* Compile-time tests: the build fails if a type changes. Nothing here runs. */

type OrderEvent = { readonly type: 'placed'; readonly total: number } | { readonly type: 'paid' };

export async function checkAppend(log: Journal): Promise<void> {
  await log.append<OrderEvent>([{ type: 'placed', total: 1 }, { type: 'paid' }], { stream: 'a' });
  await log.append([{ a: 1 }, { b: '' }, new Date()]);
  // @ts-expect-error: the event lacks `total`.
  await log.append<OrderEvent>([{ type: 'placed' }]);
}
