import { routeRequest } from '../../../api/calls/route-request.ts';
import { useResource } from '../../api/use-resource.ts';
import { none } from '../../model/format.ts';
import type { Worker } from '../../model/job-types.ts';
import { linkTo, useLocation } from '../../state/location.ts';
import { useAccess } from '../../state/session.ts';
import { Panel } from '../../ui/layout.tsx';
import { Empty, Forbidden, Loaded } from '../../ui/states.tsx';
import { type Column, Pager, pageSize, Table, usePages } from '../../ui/table.tsx';
import { Name } from '../../ui/text.tsx';
import { Count, StateBadge } from '../../ui/values.tsx';
import { JobList } from './job-list.tsx';
import { QueueLink } from './links.tsx';

const showQueues = ({ queues = [] }: Worker) => (
  <span class="links">
    {queues.length === 0 ? none : queues.map(queue => <QueueLink key={queue} queue={queue} />)}
  </span>
);

export function WorkersPage() {
  const access = useAccess();
  const canReadJobs = access.can('queues:read');
  const canList = canReadJobs || access.can('cluster:monitor');
  const selected = useLocation().param('worker');
  const pages = usePages<string>('workers');
  const request = routeRequest('GET /v1/workers', {
    query: { idle: true, start: pages.start, limit: pageSize },
  });
  const page = useResource(canList ? request : undefined);
  if (!canList) return <Forbidden permission="queues:read" />;
  const columns: Column<Worker>[] = [
    {
      title: 'Worker',
      kind: 'text',
      cell: ({ worker }) => (
        <Name
          text={worker}
          href={canReadJobs ? linkTo('/queues/workers', { worker }) : undefined}
        />
      ),
    },
    { title: 'State', cell: ({ jobs }) => <StateBadge state={jobs > 0 ? 'busy' : 'idle'} /> },
    { title: 'Waits for', kind: 'text', cell: showQueues },
    { title: 'Jobs', kind: 'number', cell: ({ jobs }) => <Count value={jobs} /> },
  ];
  const empty = (
    <Empty title="No workers">
      Start one with <code>gossip-raft worker</code> or the SDK.
    </Empty>
  );
  return (
    <>
      {selected !== undefined && (
        <Panel
          title={
            <>
              Jobs of <Name text={selected} />
            </>
          }
        >
          <JobList
            key={selected}
            filter={{ worker: selected, state: 'claimed' }}
            emptyTitle="It holds no jobs"
          />
        </Panel>
      )}
      <Panel title="Workers" note="Those that hold jobs or wait for one">
        <Loaded resource={page}>
          {({ workers }) => (
            <Table
              label="Workers"
              columns={columns}
              rows={workers}
              getKey={({ worker }) => worker}
              isSelected={({ worker }) => worker === selected}
              empty={empty}
            />
          )}
        </Loaded>
        <Pager pages={pages} next={page.data?.next} />
      </Panel>
    </>
  );
}
