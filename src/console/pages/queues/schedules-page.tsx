import { routeRequest } from '../../../api/calls/route-request.ts';
import { ApiError } from '../../api/http.ts';
import { useResource } from '../../api/use-resource.ts';
import { formatExactDuration, none } from '../../model/format.ts';
import type { BullmqScheduler, Schedule } from '../../model/job-types.ts';
import { navigate, useLocation } from '../../state/location.ts';
import { useAccess } from '../../state/session.ts';
import { Action, type ActionContext } from '../../ui/action.tsx';
import { Lookup } from '../../ui/forms.tsx';
import { Panel } from '../../ui/layout.tsx';
import { Empty, Forbidden, Loaded } from '../../ui/states.tsx';
import { type Column, Pager, pageSize, Table, usePages } from '../../ui/table.tsx';
import { Name } from '../../ui/text.tsx';
import { StateBadge, Time } from '../../ui/values.tsx';
import { JobLink, QueueLink } from './links.tsx';

const showTiming = ({ cron, timezone, every_ms: everyMs }: Schedule | BullmqScheduler) =>
  cron === undefined ? (
    `Every ${formatExactDuration(everyMs)}`
  ) : (
    <>
      <code>{cron}</code> <span class="muted">({timezone})</span>
    </>
  );

/** The delay after which the servers report the condition `schedulesLate`. */
const overdueMs = 5000;

const NextRun = ({ at }: { readonly at: string | null }) => (
  <>
    <Time at={at} />{' '}
    {at !== null && Date.now() - Date.parse(at) > overdueMs && <StateBadge state="overdue" />}
  </>
);

function showLastJob({ fires }: Schedule) {
  const id = fires.find(({ job }) => job !== null)?.job;
  return id ? <JobLink id={id} /> : none;
}

function RemoveAction(props: {
  readonly id: string;
  readonly queue: string;
  readonly consequence: string;
  readonly run: (context: ActionContext) => Promise<unknown>;
}) {
  const { id, queue, consequence, run } = props;
  const body = (
    <p>
      <Name text={id} /> will add no more jobs. {consequence}
    </p>
  );
  return (
    <Action
      label="Remove"
      subject={`schedule ${id}`}
      isDestructive
      needs={['queues:manage', queue]}
      dialog={{ title: 'Remove this schedule?', body }}
      run={run}
      done="The schedule was removed."
    />
  );
}

const sharedColumns: Column<Schedule | BullmqScheduler>[] = [
  { title: 'Schedule', cell: ({ id }) => <Name text={id} /> },
  { title: 'Queue', cell: QueueLink },
  { title: 'Job type', cell: ({ type }) => <Name text={type} /> },
  { title: 'Timing', cell: showTiming },
  { title: 'Next run', cell: schedule => <NextRun at={schedule.next_at} /> },
];

const columns: Column<Schedule>[] = [
  ...sharedColumns,
  { title: 'Last job', cell: showLastJob },
  {
    title: 'Actions',
    kind: 'actions',
    cell: ({ id, queue }) => (
      <RemoveAction
        id={id}
        queue={queue}
        consequence="Its existing jobs are kept."
        run={({ write }) => write('DELETE /v1/schedules/{id}', { params: { id } })}
      />
    ),
  },
];

const schedulerColumns: Column<BullmqScheduler>[] = [
  ...sharedColumns,
  {
    title: 'Next job',
    cell: ({ next_job: id }) => (id ? <JobLink id={id} /> : none),
  },
  {
    title: 'Actions',
    kind: 'actions',
    cell: ({ id, queue }) => (
      <RemoveAction
        id={id}
        queue={queue}
        consequence="Its next job is removed too, unless it is due."
        run={async ({ write }) => {
          const { outcomes } = await write('POST /v1/bullmq/write', {
            body: { operations: [{ op: 'bullmq.unschedule', queue, id }] },
          });
          if (!(outcomes[0] as { readonly wasThere: boolean }).wasThere)
            throw new ApiError('scheduleNotFound', 'the schedule had already been removed');
        }}
      />
    ),
  },
];

export function SchedulesPage() {
  const [prefix] = useAccess().prefixes('queues:read');
  const queue = useLocation().param('queue') ?? (prefix || undefined);
  if (prefix === undefined) return <Forbidden permission="queues:read" />;
  const filter = (
    <Lookup
      label="Queue name"
      button="Filter"
      value={queue}
      onSubmit={name => navigate('/queues/schedules', { queue: name })}
    />
  );
  return (
    <Panel title="Schedules" note="Each adds a job at fixed times." actions={filter}>
      <ScheduleList key={queue} queue={queue} />
    </Panel>
  );
}

function ScheduleList({ queue }: { readonly queue: string | undefined }) {
  const pages = usePages<string>('schedules', queue);
  const page = useResource(
    routeRequest('GET /v1/schedules', { query: { queue, start: pages.start, limit: pageSize } }),
  );
  const bullPages = usePages<string>('schedulers', queue);
  const bullPage = useResource(
    routeRequest('GET /v1/bullmq/schedulers', {
      query: { queue, start: bullPages.start, limit: pageSize },
    }),
  );
  const { schedulers = [], next: nextScheduler } = bullPage.data ?? {};
  const empty =
    schedulers.length > 0 ? null : (
      <Empty title="No schedules">
        Create one with <code>gossip-raft schedule</code>.
      </Empty>
    );
  return (
    <>
      <Loaded resource={page}>
        {({ schedules }) => (
          <Table
            label="Schedules"
            columns={columns}
            rows={schedules}
            getKey={({ id }) => id}
            empty={empty}
          />
        )}
      </Loaded>
      <Pager pages={pages} next={page.data?.next} />
      {schedulers.length > 0 && (
        <>
          <div class="panel-head">
            <h3>BullMQ job schedulers</h3>
          </div>
          <Loaded resource={bullPage}>
            {() => (
              <Table
                label="BullMQ job schedulers"
                columns={schedulerColumns}
                rows={schedulers}
                getKey={scheduler => JSON.stringify([scheduler.queue, scheduler.id])}
              />
            )}
          </Loaded>
        </>
      )}
      <Pager pages={bullPages} next={nextScheduler} />
    </>
  );
}
