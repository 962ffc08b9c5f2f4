import { routeRequest } from '../../../api/calls/route-request.ts';
import { reservedNames, routeReservedIds } from '../../../common/reserved-names.ts';
import { ApiError, getWithText } from '../../api/http.ts';
import { useResource } from '../../api/use-resource.ts';
import { formatClock, formatDuration, none, pluralize } from '../../model/format.ts';
import type { Job, JobState } from '../../model/job-types.ts';
import { indentJson } from '../../model/json-text.ts';
import { linkTo } from '../../state/location.ts';
import { lineLengthMax } from '../../ui/feed-panel.tsx';
import { Facts, ItemHeader, Panel, Scroller } from '../../ui/layout.tsx';
import { Empty, Loaded } from '../../ui/states.tsx';
import { type Column, pageSize, Table } from '../../ui/table.tsx';
import { Code, Name } from '../../ui/text.tsx';
import { StateBadge, Time } from '../../ui/values.tsx';
import { JobActions } from './job-actions.tsx';
import { formatAttempts, HeldGroup } from './job-list.tsx';
import { describeWaits, JobSteps } from './job-steps.tsx';
import { JobLink } from './links.tsx';
import { SendMessage } from './step-actions.tsx';

const attemptColumns: Column<Job['attempts'][number]>[] = [
  { title: 'Started', cell: attempt => <Time at={attempt.started_at} /> },
  {
    title: 'Duration',
    kind: 'number',
    cell: attempt => formatDuration(Date.parse(attempt.ended_at) - Date.parse(attempt.started_at)),
  },
  { title: 'Worker', cell: ({ worker }) => <Name text={worker} /> },
  { title: 'Outcome', cell: ({ end }) => <StateBadge state={end} /> },
  { title: 'Error', kind: 'text', cell: ({ error }) => <Name text={error ?? none} /> },
];

/** The event that a job's timer triggers in each state. A finished job is removed. */
const timerLabels: Readonly<Partial<Record<JobState, string>>> = {
  blocked: 'Expires in',
  ready: 'Expires in',
  scheduled: 'Due in',
  failed: 'Retry in',
  claimed: 'Lease ends in',
};

export function JobPage({ id }: { readonly id: string }) {
  const resource = useResource(routeRequest('GET /v1/jobs/{id}', { params: { id } }), {
    load: request =>
      // No job has such an ID, and its URL may lead to another route.
      reservedNames.has(id) || routeReservedIds.has(id)
        ? Promise.reject(new ApiError('jobNotFound', `there is no job "${id}"`))
        : getWithText<Job>(request, { depth: 1, names: ['payload', 'progress', 'result'] }),
  });
  const job = resource.data;
  const queueCrumbs =
    job === undefined ? [] : [{ label: job.queue, href: linkTo('/queues', { queue: job.queue }) }];
  return (
    <>
      <ItemHeader
        crumbs={[{ label: 'All queues', href: linkTo('/queues') }, ...queueCrumbs]}
        name={id}
        status={
          job && (
            <>
              <StateBadge state={job.state} /> <HeldGroup {...job} />
            </>
          )
        }
      >
        {job !== undefined && <SendMessage job={job} />}
        {job !== undefined && <JobActions job={job} />}
      </ItemHeader>
      <Loaded resource={resource}>
        {details => (
          <>
            <Summary job={details} />
            <JobSteps job={details} />
            <Panel title="Attempts" note="The last 20 that have ended, newest first">
              <Table
                label="Attempts"
                columns={attemptColumns}
                rows={details.attempts.toReversed()}
                getKey={({ token }) => token}
                empty={<Empty title="No attempt has ended yet" />}
              />
            </Panel>
            {details.attempts.toReversed().map(attempt => (
              <ErrorDetails key={attempt.token} attempt={attempt} />
            ))}
            <Log id={id} />
          </>
        )}
      </Loaded>
    </>
  );
}

function Summary({ job }: { readonly job: Job }) {
  const documents = Object.entries({
    Payload: job.payload,
    Progress: job.progress,
    Result: job.result,
  });
  const parents = job.after.slice(0, pageSize).map(({ id }) => <JobLink key={id} id={id} />);
  const { bullmq } = job;
  const waits = describeWaits(job);
  const omittedCount = Math.max(job.after.length, bullmq?.children ?? 0) - parents.length;
  return (
    <>
      <Panel title="Details">
        <Facts
          items={{
            Type: <Name text={job.type} />,
            Group: job.group === null ? undefined : <Name text={job.group} />,
            Priority: bullmq?.priority
              ? `${job.priority} (BullMQ: lower runs first)`
              : job.priority,
            Attempts: formatAttempts(job),
            Worker: job.worker === null ? undefined : <Name text={job.worker} />,
            'Waits for': waits && <Name text={waits} />,
            Added: <Time at={job.added_at} />,
            Changed: <Time at={job.changed_at} />,
            [timerLabels[job.state] ?? 'Removed in']:
              job.due_in_ms === null ? undefined : formatDuration(job.due_in_ms),
            Scheduler: bullmq?.scheduler ? <Name text={bullmq.scheduler} /> : undefined,
            Parent: bullmq?.parent ? <JobLink id={bullmq.parent} /> : undefined,
            [bullmq?.children ? 'Children' : 'Runs after']:
              parents.length === 0 ? undefined : (
                <span class="links">
                  {parents} {omittedCount > 0 && `and ${omittedCount} more`}
                </span>
              ),
          }}
        />
      </Panel>
      <div class="columns equal">
        {documents.map(
          ([title, json]) =>
            json !== undefined && (
              <Panel key={title} title={title}>
                <Code label={`${title} as JSON`} text={indentJson(json)} />
              </Panel>
            ),
        )}
      </div>
    </>
  );
}

function ErrorDetails({ attempt }: { readonly attempt: Job['attempts'][number] }) {
  const { stack, causes = [], error, ended_at: endedAt } = attempt;
  if (stack === undefined && causes.length === 0) return null;
  const text = [stack ?? error, ...causes].join('\n\nCaused by: ');
  return (
    <Panel title={`Stack trace, token ${attempt.token}`} note={`Failed at ${formatClock(endedAt)}`}>
      <Code label={`Stack trace of the attempt with token ${attempt.token}`} text={text} />
    </Panel>
  );
}

function Log({ id }: { readonly id: string }) {
  const log = useResource(routeRequest('GET /v1/jobs/{id}/logs', { params: { id } }));
  const dropped = log.data?.dropped ?? 0;
  return (
    <Panel
      title="Log"
      note={dropped === 0 ? undefined : `${pluralize(dropped, 'older line')} dropped`}
    >
      <Loaded resource={log}>
        {({ lines }) =>
          lines.length === 0 ? (
            <Empty title="The job has logged nothing" />
          ) : (
            <Scroller label="Log lines" class="feed">
              <ol>
                {lines.map(({ at, attempt, text }, index) => (
                  <li key={dropped + index}>
                    <span class="muted">
                      {formatClock(at)} #{attempt}
                    </span>
                    <Name text={text} lengthMax={lineLengthMax} />
                  </li>
                ))}
              </ol>
            </Scroller>
          )
        }
      </Loaded>
    </Panel>
  );
}
