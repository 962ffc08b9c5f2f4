import { validateInput } from '../../api/core/validate.ts';
import type { ScheduleBody } from '../../api/jobs/schedule-body.ts';
import { scheduleSchema, toPutSchedule } from '../../api/jobs/schedule-fields.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { escapeControls } from '../../common/events/control-characters.ts';
import type { ClientOptions } from '../support/access.ts';
import { parseJsonArgument, print, printResult, toJsonLine } from '../support/print.ts';
import { withJobs } from './with-jobs.ts';

/** `gossip-raft schedule put ID FIELDS`: creates or updates a schedule and prints its next run. */
export const putSchedule = (id: string, fields: string, options: ClientOptions): Promise<void> =>
  withJobs(options, async backend => {
    const body = validateInput(scheduleSchema, parseJsonArgument(fields, 'the schedule'));
    await backend.putSchedule(toPutSchedule(id, body, Buffer.from(fields)), fields);
    const schedule = await backend.getSchedule(id);
    if (schedule !== undefined) print(formatSchedule(schedule, options));
  });

/** `gossip-raft schedule list`: prints each schedule with its next run, last run and last job. */
export const listSchedules = (options: ClientOptions): Promise<void> =>
  withJobs(options, async backend => {
    for await (const schedule of backend.listSchedules()) print(formatSchedule(schedule, options));
    for await (const scheduler of backend.listBullmqSchedulers()) {
      const { id, next_at: nextAt, queue } = scheduler;
      const row = [id, `next ${nextAt}`, `BullMQ scheduler of ${queue}`];
      printResult(options, { ...scheduler, bullmq: true }, row.map(escapeControls).join('\t'));
    }
  });

/** `gossip-raft schedule remove ID`: removes the schedule but not the jobs it created. */
export const removeSchedule = (id: string, options: ClientOptions): Promise<void> =>
  withJobs(options, async backend => {
    const wasThere = await backend.removeSchedule(id);
    if (!wasThere) {
      const hint = 'a BullMQ scheduler is removed in the console, or with removeJobScheduler()';
      throw new StartupError(`there is no schedule ${JSON.stringify(id)}; ${hint}`);
    }
    printResult(options, { id, removed: true });
  });

function formatSchedule(schedule: string, { json }: ClientOptions): string {
  if (json === true) return toJsonLine(schedule);
  const { id, next_at: nextAt, fires }: ScheduleBody = JSON.parse(schedule);
  const [lastFiring] = fires;
  const lastRun =
    lastFiring === undefined
      ? 'never yet'
      : `last ${lastFiring.at} (${lastFiring.job ?? 'left out'})`;
  return [id, `next ${nextAt ?? 'never'}`, lastRun].map(escapeControls).join('\t');
}
