import { call, encodePath } from '../../api/http.ts';
import { useResource } from '../../api/use-resource.ts';
import { formatDuration, none } from '../../model/format.ts';
import type { Schedule } from '../../model/job-types.ts';
import { navigate, useLocation, withQuery } from '../../state/location.ts';
import { useAccess } from '../../state/session.ts';
import { Action } from '../../ui/action.tsx';
import { Lookup } from '../../ui/forms.tsx';
import { Panel } from '../../ui/layout.tsx';
import { Empty, Forbidden, Loaded } from '../../ui/states.tsx';
import { type Column, Pager, pageSize, Table, usePages } from '../../ui/table.tsx';
import { Name, Time } from '../../ui/values.tsx';
import { JobLink, QueueLink } from './links.tsx';

type SchedulePage = { readonly schedules: readonly Schedule[]; readonly next: string | null };

const showTiming = ({ cron, timezone, every_ms: everyMs }: Schedule) =>
  cron === undefined ? (
    `Every ${formatDuration(everyMs)}`
  ) : (
    <>
      <code>{cron}</code> <span class="muted">({timezone})</span>
    </>
  );

function showLastJob({ fires }: Schedule) {
  const id = fires.find(({ job }) => job !== null)?.job;
  return id ? <JobLink id={id} /> : none;
}

const RemoveAction = ({ id, queue }: Schedule) => (
  <Action
    label="Remove"
    subject={`schedule ${id}`}
    isDestructive
    needs={['queues:manage', queue]}
    dialog={{
      title: 'Remove this schedule?',
      body: (
        <p>
          <Name text={id} /> will add no more jobs. Its existing jobs are kept.
        </p>
      ),
    }}
    run={() => call('DELETE', encodePath`v1/schedules/${id}`)}
    done="The schedule was removed."
  />
);

const columns: Column<Schedule>[] = [
  { title: 'Schedule', cell: ({ id }) => <Name text={id} /> },
  { title: 'Queue', isOptional: true, cell: QueueLink },
  { title: 'Job type', isOptional: true, cell: ({ type }) => <Name text={type} /> },
  { title: 'Timing', isOptional: true, cell: showTiming },
  { title: 'Next run', cell: schedule => <Time at={schedule.next_at} /> },
  { title: 'Last job', isOptional: true, cell: showLastJob },
  { title: 'Actions', kind: 'actions', cell: RemoveAction },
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
  const pages = usePages<string>();
  const page = useResource<SchedulePage>(
    withQuery('v1/schedules', { queue, start: pages.start, limit: pageSize }),
  );
  const empty = (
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
    </>
  );
}
