import type { Draft } from '../contract/draft.ts';
import { schedulesSlot } from './machine.ts';
import type { ScheduleRecord } from './schedule.ts';

/** Adjusts the schedules after dates have jumped by `stepMs` to the draft's time. */
export function followClockStep(draft: Draft, stepMs: number): void {
  const { schedules } = draft.get(schedulesSlot);
  const changes: [string, ScheduleRecord][] = [];
  schedules.visit((id, schedule) => {
    const throughMs = findProgressMs(schedule, stepMs, draft.at.wallMs);
    if (throughMs !== schedule.throughMs) changes.push([id, { ...schedule, throughMs }]);
  });
  if (changes.length > 0) draft.set(schedulesSlot, { schedules: schedules.withAll(changes) });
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
