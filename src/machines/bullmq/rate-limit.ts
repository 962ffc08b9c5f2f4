import type { Draft } from '../contract/draft.ts';
import { getQueueSettings } from '../jobs/configure.ts';
import { jobsSlot } from '../jobs/state.ts';
import type { QueueRecord } from './records.ts';
import { type BullmqState, bullmqSlot, changeQueue } from './state.ts';

/*
 * A queue has one window for BullMQ's workers. They compare its count with the queue's rate setting,
 * or else with their own limiter, and a client can close it by hand.
 */

export type Rate = { readonly count: number; readonly perMs: number };

export function findOpenWindow(
  { queues }: BullmqState,
  queue: string,
  nowMs: number,
): QueueRecord['window'] {
  const window = queues.get(queue)?.window;
  return window !== undefined && window.endsAtMs > nowMs ? window : undefined;
}

/** Returns how long a worker with this rate must wait, or 0. */
export function getRateWaitMs(draft: Draft, queue: string, rate: Rate | undefined): number {
  if (rate === undefined) return 0;
  const { nowMs } = draft.at;
  const window = findOpenWindow(draft.get(bullmqSlot), queue, nowMs);
  return window !== undefined && window.count >= rate.count ? window.endsAtMs - nowMs : 0;
}

export function countClaim(draft: Draft, queue: string, rate: Rate | undefined): void {
  if (rate === undefined) return;
  const { nowMs } = draft.at;
  const { endsAtMs = nowMs + rate.perMs, count = 0 } =
    findOpenWindow(draft.get(bullmqSlot), queue, nowMs) ?? {};
  const window = { endsAtMs, count: Math.min(count + 1, Number.MAX_SAFE_INTEGER) };
  changeQueue(draft, queue, { window });
}

/** The queue's rate setting covers the workers of both APIs. */
export const countNativeClaim = (draft: Draft, queue: string): void =>
  countClaim(draft, queue, getQueueSettings(draft.get(jobsSlot), queue)?.rate);
