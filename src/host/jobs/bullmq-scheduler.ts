import type { Calendar } from '../../common/platform/calendar.ts';
import { type Scheduler, timeMaxMs } from '../../machines/bullmq/records.ts';
import {
  type BullmqState,
  bullmqSlot,
  type JobRef,
  toRefKey,
} from '../../machines/bullmq/state.ts';
import type { HostContext } from '../core/host-context.ts';
import { DueProposer, unknownDueMs } from './due-proposer.ts';

/**
 * A BullMQ worker adds a scheduler's next job when it starts the previous one. If another kind of
 * worker took that job, or an operator cancelled it, the leader adds the next one here.
 */
export function createBullmqScheduler(
  context: HostContext,
  calendar: Calendar,
): DueProposer<JobRef> {
  const { host, applyLoop } = context;
  const getState = (): BullmqState => applyLoop.state.states[bullmqSlot.name] as BullmqState;
  return new DueProposer(context, {
    getRows: () => getState().unattended,
    now: () => host.now(),
    findDueMs(ref) {
      const timing = getState().schedulers.get(toRefKey(ref))?.timing;
      // A pattern without any run has an unknown zone or syntax. Resuming would end its scheduler.
      if (timing?.pattern !== undefined && findNextMs(timing, 0, calendar) === undefined)
        return unknownDueMs;
      // The next job is added at once, and then waits for its own time.
      return host.now();
    },
    isHeld: () => false,
    *prepare({ row: ref }) {
      const scheduler = getState().schedulers.get(toRefKey(ref));
      const nextAtMs =
        scheduler &&
        findNextMs(scheduler.timing, Math.max(scheduler.nextAtMs, host.wallNow()), calendar);
      yield;
      const times = { lastAtMs: scheduler?.nextAtMs ?? 0, nextAtMs };
      return { operation: { op: 'bullmq.resume', ...ref, ...times }, jobCount: 1 };
    },
  });
}

function findNextMs(
  timing: Scheduler['timing'],
  afterMs: number,
  calendar: Calendar,
): number | undefined {
  const { pattern, timezone = timing.clientTimezone ?? 'UTC' } = timing;
  if (pattern === undefined) return undefined;
  // In BullMQ's patterns, `?` is a wildcard.
  const atMs = calendar.next(pattern.replaceAll('?', '*'), timezone, afterMs);
  return atMs !== undefined && atMs <= timeMaxMs ? atMs : undefined;
}
