import type { Draft } from '../contract/draft.ts';
import { schedulesSlot } from './machine.ts';
import type { ScheduleRecord } from './schedule.ts';

/** Adjusts the schedules after dates have jumped by `stepMs` to the draft's time. */
export function followClockStep(draft: Draft, stepMs: number): void {
  const { schedules: previousSchedules } = draft.get(schedulesSlot);
  let schedules = previousSchedules;
  for (const [id, schedule] of previousSchedules.entries()) {
    const throughMs = findProgressMs(schedule, stepMs, draft.at.wallMs);
    if (throughMs !== schedule.throughMs)
      schedules = schedules.with(id, { ...schedule, throughMs });
  }
  if (schedules !== previousSchedules) draft.set(schedulesSlot, { schedules });
}

function findProgressMs(
  { timing, throughMs, fires: runs }: ScheduleRecord,
  stepMs: number,
  wallMs: number,
): number {
  // An interval is a duration, so the time until its next run stays the same.
  if (timing.type === 'every') return Math.max(0, throughMs + stepMs);
  // A cron schedule returns to the current time, but never to before a time that has fired.
  return Math.min(throughMs, Math.max(wallMs, ...runs.map(({ slotMs }) => slotMs)));
}
