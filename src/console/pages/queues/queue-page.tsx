import { useEffect, useRef, useState } from 'preact/hooks';
import { routeRequest } from '../../../api/calls/route-request.ts';
import { ApiError, call, get } from '../../api/http.ts';
import { useResource } from '../../api/use-resource.ts';
import { formatCount, formatExactDuration, formatRate } from '../../model/format.ts';
import { type JobState, jobStates, type Queue } from '../../model/job-types.ts';
import { historyMs } from '../../model/samples.ts';
import { linkTo, navigate, useLocation } from '../../state/location.ts';
import { useAccess } from '../../state/session.ts';
import { useViewState } from '../../state/view-state.ts';
import { Action } from '../../ui/action.tsx';
import { Chart } from '../../ui/chart.tsx';
import { Lookup } from '../../ui/forms.tsx';
import { Facts, ItemHeader, Panel } from '../../ui/layout.tsx';
import { Forbidden, Loaded } from '../../ui/states.tsx';
import { Count, StateBadge, Time } from '../../ui/values.tsx';
import { BulkActions } from './job-actions.tsx';
import { JobList } from './job-list.tsx';
import { JobLookup } from './links.tsx';
import { AddJobAction, CleanAction } from './queue-actions.tsx';

type RateSample = { readonly atMs: number; readonly rates: Queue['per_second'] };

const rateSeries = [
  { label: 'Added', getValue: ({ rates }: RateSample) => rates.added.last_second },
  { label: 'Done', getValue: ({ rates }: RateSample) => rates.done.last_second },
];

const formatLimit = ({ count, per_ms: perMs }: NonNullable<Queue['rate']>): string =>
  `${formatCount(count)} per ${formatExactDuration(perMs)}`;

/** The route of one queue describes any name, so the list decides whether the queue exists. */
async function findQueue(name: string): Promise<Queue> {
  const [queue] = (await call('GET /v1/queues', { query: { prefix: name, limit: 1 } })).queues;
  if (queue?.queue === name) return queue;
  throw new ApiError('queueNotFound', `there is no queue "${name}" with jobs or settings`);
}

export function QueuePage({ name }: { readonly name: string }) {
  const params = { queue: name };
  // A queue that runs empty stays on the page.
  const wasFound = useRef(false);
  const resource = useResource(routeRequest('GET /v1/queues/{queue}', { params }), {
    intervalMs: 1000,
    load: request => (wasFound.current ? get(request) : findQueue(name)),
  });
  wasFound.current ||= resource.data !== undefined;
  const isPaused = resource.data?.paused;
  return (
    <>
      <ItemHeader
        crumbs={[{ label: 'All queues', href: linkTo('/queues') }]}
        name={name}
        status={isPaused && <StateBadge state="paused" />}
      >
        {isPaused !== undefined && <AddJobAction queue={name} />}
        {isPaused !== undefined && (
          <Action
            label={isPaused ? 'Resume queue' : 'Pause queue'}
            icon={isPaused ? 'play' : 'pause'}
            needs={['queues:manage', name]}
            run={({ write }) =>
              write('PATCH /v1/queues/{queue}', { params, body: { paused: !isPaused } })
            }
            done={isPaused ? 'The queue was resumed.' : 'The queue was paused.'}
          />
        )}
      </ItemHeader>
      <Loaded resource={resource}>
        {queue => (
          <>
            {queue.group_holders > 0 && (
              <p class="notice warn" role="status">
                Groups held by dead jobs: {formatCount(queue.group_holders)}. Retry or remove each
                such job to let its group continue.{' '}
                <a href={linkTo('/queues', { queue: name, state: 'dead' })}>Show the dead jobs</a>
              </p>
            )}
            <Activity queue={queue} />
            <Jobs queue={queue} />
          </>
        )}
      </Loaded>
    </>
  );
}

function Activity({ queue }: { readonly queue: Queue }) {
  const { per_second: rates, rate: limit } = queue;
  const [samples, setSamples] = useState<readonly RateSample[]>([]);
  useEffect(() => {
    const nowMs = Date.now();
    setSamples(earlier => [
      ...earlier.filter(({ atMs }) => nowMs - atMs < historyMs),
      { atMs: nowMs, rates },
    ]);
  }, [rates]);
  return (
    <div class="columns wide-first">
      <Panel title="Rates" note="Jobs per second">
        <Chart
          label="Jobs added and done per second"
          points={samples}
          series={rateSeries}
          format={formatRate}
        />
      </Panel>
      <Panel title="Status">
        <Facts
          items={{
            'Added, last minute': `${formatRate(rates.added.last_minute)}/s`,
            'Done, last minute': `${formatRate(rates.done.last_minute)}/s`,
            'Oldest ready job': <Time at={queue.oldest_ready_at} />,
            'Waiting workers': formatCount(queue.waiting_workers),
            Concurrency: queue.concurrency === null ? 'Unlimited' : formatCount(queue.concurrency),
            'Rate limit': limit === null ? 'None' : formatLimit(limit),
            'Rate limit per group': queue.group_rate ? formatLimit(queue.group_rate) : undefined,
            'Group order': queue.group_ordered ? 'Kept across retries' : undefined,
          }}
        />
      </Panel>
    </div>
  );
}

function Jobs({ queue: { queue, jobs } }: { readonly queue: Queue }) {
  const [firstState] = useViewState<JobState>(
    `state of ${queue}`,
    jobStates.find(state => jobs[state] > 0) ?? 'ready',
  );
  const { param } = useLocation();
  const [chosenState, type] = [param('state'), param('type')];
  const state = jobStates.find(candidate => candidate === chosenState) ?? firstState;
  if (!useAccess().can('queues:read', queue)) return <Forbidden permission="queues:read" />;
  const selection = { queue, state, count: jobs[state] };
  // These actions ignore the type, so they would reach jobs that the list does not show.
  const actions = type === undefined && (
    <>
      <BulkActions {...selection} />
      <CleanAction {...selection} />
    </>
  );
  return (
    <Panel title="Jobs" actions={actions}>
      <nav class="state-tabs" aria-label="Job states">
        {jobStates.map(name => (
          <a
            key={name}
            href={linkTo('/queues', { queue, state: name, type })}
            aria-current={name === state}
          >
            <span>{name}</span> <Count value={jobs[name]} />
          </a>
        ))}
      </nav>
      <div class="toolbar">
        <Lookup
          label="Job type"
          button="Filter"
          value={type}
          onSubmit={text => navigate('/queues', { queue, state, type: text })}
        />
        <JobLookup />
      </div>
      <JobList
        filter={{ queue, state, type }}
        emptyTitle={`No ${state} jobs${type === undefined ? '' : ' of this type'}`}
      />
    </Panel>
  );
}
