import { validateInput } from '../../api/core/validate.ts';
import { serializeSchedule } from '../../api/jobs/schedule-body.ts';
import { scheduleSchema, toPutSchedule } from '../../api/jobs/schedule-fields.ts';
import type { Read } from '../../client/read/query.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { escapeControls } from '../../common/events/control-characters.ts';
import type { ClientOptions } from '../support/access.ts';
import { parseJsonArgument, print, printResult, toJsonLine } from '../support/print.ts';
import { runOperation } from '../support/run-operation.ts';
import { commandTimeoutMs, withClient } from '../support/with-client.ts';

const pageLimit = 1000;
const leaseReadOptions = { consistency: 'lease' } as const;

/** `gossip-raft schedule put ID FIELDS`: creates or updates a schedule and prints its next run. */
export const putSchedule = (id: string, fields: string, options: ClientOptions): Promise<void> =>
  withClient(options, async client => {
    const body = validateInput(scheduleSchema, parseJsonArgument(fields, 'the schedule'));
    await runOperation(client, toPutSchedule(id, body, Buffer.from(fields)));
    const { answer } = await client.query(
      'schedules.get',
      { id },
      leaseReadOptions,
      commandTimeoutMs,
    );
    if (answer.found !== undefined) print(formatSchedule(answer.found, options));
  });

/** `gossip-raft schedule list`: prints each schedule with its next run, last run and last job. */
export const listSchedules = (options: ClientOptions): Promise<void> =>
  withClient(options, async client => {
    for (let start: string | undefined, isFirstPage = true; isFirstPage || start !== undefined; ) {
      isFirstPage = false;
      const query = { start, limit: pageLimit };
      const page: Read<'schedules.list'> = await client.query(
        'schedules.list',
        query,
        leaseReadOptions,
        commandTimeoutMs,
      );
      for (const schedule of page.answer.schedules) print(formatSchedule(schedule, options));
      start = page.answer.next;
    }
  });

/** `gossip-raft schedule remove ID`: removes the schedule but not the jobs it created. */
export const removeSchedule = (id: string, options: ClientOptions): Promise<void> =>
  withClient(options, async client => {
    const { wasThere } = await runOperation(client, { op: 'schedules.remove', id });
    if (!wasThere) throw new StartupError(`there is no schedule ${JSON.stringify(id)}`);
    printResult(options, { id, removed: true });
  });

type ScheduleInfo = Read<'schedules.list'>['answer']['schedules'][number];

function formatSchedule(schedule: ScheduleInfo, { json }: ClientOptions): string {
  if (json === true) return toJsonLine(serializeSchedule(schedule));
  const { id, next_at: nextAt, fires } = JSON.parse(serializeSchedule(schedule));
  const [lastFiring] = fires as readonly { readonly at: string; readonly job: string | null }[];
  const lastRun =
    lastFiring === undefined
      ? 'never yet'
      : `last ${lastFiring.at} (${lastFiring.job ?? 'left out'})`;
  return [id, `next ${nextAt ?? 'never'}`, lastRun].map(escapeControls).join('\t');
}
