import { type RouteQuery, routeRequest } from '../../../api/calls/route-request.ts';
import { get } from '../../api/http.ts';
import { useResource } from '../../api/use-resource.ts';
import { formatBytes, none } from '../../model/format.ts';
import type { JobSummary } from '../../model/job-types.ts';
import { Empty, Loaded } from '../../ui/states.tsx';
import { type Column, Pager, pageSize, Table, usePages } from '../../ui/table.tsx';
import { Name } from '../../ui/text.tsx';
import { Badge, StateBadge, Time } from '../../ui/values.tsx';
import { JobActions } from './job-actions.tsx';
import { describeWaits } from './job-steps.tsx';
import { JobLink } from './links.tsx';

export const formatAttempts = ({ attempt, max_attempts: max }: JobSummary): string =>
  max === null ? `${attempt}` : `${attempt} of ${max}`;

/** Marks a dead job that holds its ordered group. */
export const HeldGroup = ({
  holds_group: isHeld,
  group,
}: Pick<JobSummary, 'holds_group' | 'group'>) =>
  isHeld ? (
    <>
      <Badge tone="warn">holds group</Badge> {group !== null && <Name text={group} />}
    </>
  ) : null;

const columns: Column<JobSummary>[] = [
  {
    title: 'Job',
    kind: 'text',
    cell: job => (
      <>
        <JobLink id={job.id} /> <HeldGroup {...job} />
      </>
    ),
  },
  { title: 'Type', kind: 'text', cell: ({ type }) => <Name text={type} /> },
  {
    title: 'Worker',
    cell: ({ worker }) => (worker === null ? none : <Name text={worker} />),
  },
  { title: 'Priority', kind: 'number', cell: ({ priority }) => priority },
  { title: 'Attempts', kind: 'number', cell: formatAttempts },
  {
    title: 'Payload',
    kind: 'number',
    cell: job => formatBytes(job.payload_bytes),
  },
  { title: 'Changed', kind: 'number', cell: job => <Time at={job.changed_at} /> },
  { title: 'Actions', kind: 'actions', cell: job => <JobActions job={job} /> },
];

const errorColumn: Column<JobSummary> = {
  title: 'Error',
  kind: 'text',
  cell: ({ last_failure: failure }) =>
    failure?.error === null ? (
      <StateBadge state={failure.end} />
    ) : (
      <Name text={failure?.error ?? none} />
    ),
};
const waitColumn: Column<JobSummary> = {
  title: 'Waits for',
  kind: 'text',
  cell: job => <Name text={describeWaits(job) ?? none} />,
};
/** No worker holds a job that has failed or waits, so the reason takes that column. */
const replaceWorker = (reason: Column<JobSummary>) =>
  columns.map(column => (column.title === 'Worker' ? reason : column));
const columnsByState: Readonly<Record<string, Column<JobSummary>[]>> = {
  dead: replaceWorker(errorColumn),
  failed: replaceWorker(errorColumn),
  scheduled: replaceWorker(waitColumn),
};

/** The API bounds the jobs that it scans for one page, so a page before the last can be empty. */
const emptyPagesSkippedMax = 10;

export function JobList({
  filter,
  emptyTitle,
}: {
  readonly filter: RouteQuery<'GET /v1/jobs'>;
  readonly emptyTitle: string;
}) {
  const pages = usePages<string>('jobs', filter);
  const requestPage = (cursor: string | undefined) =>
    routeRequest('GET /v1/jobs', { query: { ...filter, limit: pageSize, cursor } });
  const load = async () => {
    let found = await get(requestPage(pages.start));
    for (let count = 0; count < emptyPagesSkippedMax; count += 1) {
      if (found.jobs.length > 0 || found.cursor === null) break;
      found = await get(requestPage(found.cursor));
    }
    return found;
  };
  const page = useResource(requestPage(pages.start), { load });
  return (
    <>
      <Loaded resource={page}>
        {({ jobs, cursor }) => (
          <Table
            label="Jobs"
            columns={columnsByState[filter.state ?? ''] ?? columns}
            rows={jobs}
            getKey={({ id }) => id}
            empty={
              <Empty
                title={cursor === null && pages.number === 1 ? emptyTitle : 'No jobs on this page'}
              />
            }
          />
        )}
      </Loaded>
      <Pager pages={pages} next={page.data?.cursor} />
    </>
  );
}
