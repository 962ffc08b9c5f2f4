import { shapedBy } from '../../api/core/validate.ts';
import { scheduleText } from '../../api/jobs/schedule-body.ts';
import { putScheduleOf, scheduleShape } from '../../api/jobs/schedule-fields.ts';
import type { Read } from '../../client/read/query.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { escapeControls } from '../../common/events/control-characters.ts';
import { done } from '../support/one-operation.ts';
import { jsonOf, print } from '../support/print.ts';
import { commandTimeoutMs, withClient } from '../support/with-client.ts';

type Options = { readonly config: string };

const pageLimit = 1000;
const byLease = { consistency: 'lease' } as const;

/** `gossip-raft schedule put ID FIELDS`: creates or updates a schedule and prints its next run. */
export const putSchedule = (id: string, fields: string, options: Options): Promise<void> =>
  withClient(options, async client => {
    const body = shapedBy(scheduleShape, jsonOf(fields, 'the schedule'));
    await done(client, putScheduleOf(id, body, Buffer.from(fields)));
    const { answer } = await client.query('schedules.get', { id }, byLease, commandTimeoutMs);
    if (answer.found !== undefined) print(lineOf(answer.found));
  });

/** `gossip-raft schedule list`: prints each schedule with its next run, last run and last job. */
export const listSchedules = (options: Options): Promise<void> =>
  withClient(options, async client => {
    for (let start: string | undefined, isFirst = true; isFirst || start !== undefined; ) {
      isFirst = false;
      const asked = { start, limit: pageLimit };
      const page: Read<'schedules.list'> = await client.query(
        'schedules.list',
        asked,
        byLease,
        commandTimeoutMs,
      );
      for (const scheduled of page.answer.schedules) print(lineOf(scheduled));
      start = page.answer.next;
    }
  });

/** `gossip-raft schedule remove ID`: removes the schedule but not the jobs it created. */
export const removeSchedule = (id: string, options: Options): Promise<void> =>
  withClient(options, async client => {
    const { wasThere } = await done(client, { op: 'schedules.remove', id });
    if (!wasThere) throw new StartupError(`there is no schedule ${JSON.stringify(id)}`);
  });

type Scheduled = Read<'schedules.list'>['answer']['schedules'][number];

function lineOf(scheduled: Scheduled): string {
  const { id, next_at: nextAt, fires } = JSON.parse(scheduleText(scheduled));
  const [last] = fires as readonly { readonly at: string; readonly job: string | null }[];
  const before = last === undefined ? 'never yet' : `last ${last.at} (${last.job ?? 'left out'})`;
  return [id, `next ${nextAt ?? 'never'}`, before].map(escapeControls).join('\t');
}
