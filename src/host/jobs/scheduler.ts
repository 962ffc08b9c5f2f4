import type { Calendar } from '../../common/platform/calendar.ts';
import type { Steps } from '../../common/steps.ts';
import { getState } from '../../machines/contract/draft.ts';
import { occurrencesPerFireMax, schedulesSlot } from '../../machines/schedules/machine.ts';
import { findOccurrences, nextOccurrence } from '../../machines/schedules/occurrences.ts';
import type { ScheduleRecord } from '../../machines/schedules/schedule.ts';
import type { HostContext } from '../core/host-context.ts';
import type { Timekeeper } from '../time/timekeeper.ts';
import { DueProposer, type Proposal, unknownDueMs } from './due-proposer.ts';

/**
 * A scheduled run that is overdue by more than this counts as missed, as after an outage or a clock
 * step.
 */
const missedAfterMs = 10_000;

type ClockSteps = Pick<Timekeeper, 'isStepPending' | 'lastStep'>;

/**
 * On the leader, proposes a schedule's job when it is due by the leader's wall clock. The time of
 * the last run is replicated, so each run happens once even if two leaders propose it.
 */
export function createScheduler(
  context: HostContext,
  calendar: Calendar,
  clockSteps: ClockSteps,
): DueProposer<ScheduleRecord> {
  const { host, applyLoop } = context;
  return new DueProposer(context, {
    getRows: () => getState(applyLoop.state.states, schedulesSlot).schedules,
    now: () => host.wallNow(),
    findDueMs: ({ timing, throughMs }) =>
      nextOccurrence(timing, throughMs, calendar) ??
      // Each stored pattern has had a run. If it has none here, its zone or syntax is unknown.
      (nextOccurrence(timing, 0, calendar) === undefined ? unknownDueMs : Number.POSITIVE_INFINITY),
    // The schedules are still dated by the old clock, so the step would look like an outage.
    isHeld: () => clockSteps.isStepPending,
    prepare: item => prepareFire(item, host.wallNow(), calendar, clockSteps),
  });
}

function* prepareFire(
  { row, isRefused }: { readonly row: ScheduleRecord; readonly isRefused: boolean },
  nowMs: number,
  calendar: Calendar,
  clockSteps: ClockSteps,
): Steps<Proposal> {
  const { id, timing, missed, throughMs } = row;
  const occurrencesMax = missed === 'all' ? occurrencesPerFireMax : 1;
  const runTimesMs = yield* findOccurrences(timing, { throughMs, nowMs }, occurrencesMax, calendar);
  const lastRunAtMs = runTimesMs.at(-1) ?? nowMs;
  const isSkipped = missed === 'skip' && nowMs - lastRunAtMs > missedAfterMs;
  const dueTimesMs = isSkipped ? [] : mergeSteppedOver(runTimesMs, clockSteps);
  // A queue may never have room for all missed runs together.
  const slotsMs = isRefused ? dueTimesMs.slice(0, 1) : dueTimesMs;
  return {
    operation: { op: 'schedules.fire', id, slotsMs, throughMs: slotsMs.at(-1) ?? lastRunAtMs },
    jobCount: slotsMs.length,
  };
}

/** Of the times that the last step of the clock jumped over, keeps only the latest. */
function mergeSteppedOver(timesMs: readonly number[], { lastStep }: ClockSteps): readonly number[] {
  const { fromMs = 0, toMs = 0 } = lastStep ?? {};
  const latestMs = timesMs.findLast(atMs => atMs <= toMs) ?? 0;
  return timesMs.filter(atMs => atMs <= fromMs || atMs >= latestMs);
}
