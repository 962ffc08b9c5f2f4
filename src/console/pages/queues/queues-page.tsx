import { routeRequest } from '../../../api/calls/route-request.ts';
import { useResource } from '../../api/use-resource.ts';
import { formatRate } from '../../model/format.ts';
import type { JobState, Queue } from '../../model/job-types.ts';
import { queueCountPermissions } from '../../sections.ts';
import { useLocation } from '../../state/location.ts';
import { useAccess } from '../../state/session.ts';
import { PrefixFilter } from '../../ui/forms.tsx';
import { Panel } from '../../ui/layout.tsx';
import { Empty, Forbidden, Loaded } from '../../ui/states.tsx';
import { type Column, Pager, pageSize, Table, usePages } from '../../ui/table.tsx';
import { Badge, Count, StateBadge, Time } from '../../ui/values.tsx';
import { JobPage } from './job-page.tsx';
import { JobLookup, QueueLink } from './links.tsx';
import { QueuePage } from './queue-page.tsx';

const countColumn = (title: string, states: readonly JobState[]): Column<Queue> => ({
  title,
  kind: 'number',
  cell: ({ jobs }) => <Count value={states.reduce((sum, state) => sum + jobs[state], 0)} />,
});

const rateColumn = (title: string, event: keyof Queue['per_second']): Column<Queue> => ({
  title,
  kind: 'number',
  cell: queue => formatRate(queue.per_second[event].last_second),
});

const columns: Column<Queue>[] = [
  {
    title: 'Queue',
    kind: 'text',
    cell: ({ queue, paused, group_holders: holders }) => (
      <>
        <QueueLink queue={queue} /> {paused && <StateBadge state="paused" />}{' '}
        {holders > 0 && <Badge tone="warn">groups held</Badge>}
      </>
    ),
  },
  countColumn('Ready', ['ready']),
  countColumn('Claimed', ['claimed']),
  countColumn('Waiting', ['scheduled', 'blocked', 'failed']),
  countColumn('Done', ['done']),
  countColumn('Dead', ['dead']),
  rateColumn('Added/s', 'added'),
  rateColumn('Done/s', 'done'),
  {
    title: 'Oldest ready',
    kind: 'number',
    cell: queue => <Time at={queue.oldest_ready_at} />,
  },
];

export function QueuesPage() {
  const { param } = useLocation();
  const access = useAccess();
  const [queue, job] = [param('queue'), param('job')];
  const granted = queueCountPermissions.flatMap(permission => access.prefixes(permission));
  const prefixes = granted.includes('') ? [''] : [...new Set(granted)];
  if (prefixes.length === 0) return <Forbidden permission="queues:read" />;
  if (job !== undefined) return <JobPage key={job} id={job} />;
  if (queue !== undefined) return <QueuePage key={queue} name={queue} />;
  const prefix = param('prefix') ?? (prefixes[0] || undefined);
  return (
    <Panel
      title="Queues"
      note="Waiting jobs are scheduled, blocked by a parent, or due for a retry."
      actions={<JobLookup />}
    >
      <PrefixFilter
        label="Queue prefix"
        path="/queues"
        prefix={prefix}
        readablePrefixes={prefixes}
      />
      <Queues key={prefix} prefix={prefix} />
    </Panel>
  );
}

function Queues({ prefix }: { readonly prefix: string | undefined }) {
  const pages = usePages<string>('queues', prefix);
  const page = useResource(
    routeRequest('GET /v1/queues', { query: { prefix, start: pages.start, limit: pageSize } }),
  );
  const empty = (
    <Empty title={prefix === undefined ? 'No queues' : 'No queues with this prefix'}>
      A queue appears with its first job. Add one with <code>gossip-raft job add</code>.
    </Empty>
  );
  return (
    <>
      <Loaded resource={page}>
        {({ queues }) => (
          <Table
            label="Queues"
            columns={columns}
            rows={queues}
            getKey={({ queue }) => queue}
            empty={empty}
          />
        )}
      </Loaded>
      <Pager pages={pages} next={page.data?.next} />
    </>
  );
}
