import { formatDuration, none, pluralize } from '../../model/format.ts';
import type { Job, JobSummary, Step } from '../../model/job-types.ts';
import { useViewState } from '../../state/view-state.ts';
import { Panel } from '../../ui/layout.tsx';
import { Empty } from '../../ui/states.tsx';
import { type Column, Table } from '../../ui/table.tsx';
import { Name } from '../../ui/text.tsx';
import { StateBadge, Time } from '../../ui/values.tsx';
import { AllSteps } from './all-steps.tsx';
import { StepAction } from './step-actions.tsx';

/** From the step's first start to its end, including its retries. */
function formatStepDuration({ state, started_at: start, changed_at: end }: Step): string {
  const isKnown = start !== undefined && state !== 'running' && state !== 'waiting';
  return isKnown ? formatDuration(Math.max(0, Date.parse(end) - Date.parse(start))) : none;
}

const columns: Column<Step & { readonly position: number; readonly job: Job }>[] = [
  { title: 'Step', kind: 'text', cell: ({ name }) => <Name text={name} /> },
  { title: 'Kind', cell: ({ kind }) => kind },
  { title: 'State', cell: ({ state }) => <StateBadge state={state} /> },
  { title: 'Attempts', kind: 'number', cell: ({ attempt }) => attempt || none },
  { title: 'Duration', kind: 'number', cell: formatStepDuration },
  { title: 'Changed', cell: step => <Time at={step.changed_at} /> },
  {
    title: 'Result or error',
    kind: 'text',
    cell: step => <Name text={step.result_preview ?? step.error ?? none} />,
  },
  { title: 'Actions', kind: 'actions', cell: step => <StepAction job={step.job} step={step} /> },
];

const waitLabels: Readonly<Record<Step['kind'], string>> = {
  step: 'a retry of',
  sleep: 'the end of',
  receive: 'the message',
};

/** Describes what a job waits for. Returns undefined if no step waits. */
export function describeWaits({ waiting_for: steps = [] }: JobSummary): string | undefined {
  const descriptions = steps.map(({ kind, name, waits_until: until }) => {
    const remaining = until && formatDuration(Math.max(0, Date.parse(until) - Date.now()));
    return `${waitLabels[kind]} "${name}"${remaining ? ` (${remaining} left)` : ''}`;
  });
  return descriptions.join(', ') || undefined;
}

export function JobSteps({ job }: { readonly job: Job }) {
  const [showsAll, setShowsAll] = useViewState('all steps', false);
  const { steps, step_count: count = 0, unread_messages: unreadCount = 0 } = job;
  if (steps === undefined) return null;
  const latest =
    count > steps.length ? `The last ${steps.length} of ${count}` : 'In order of their start';
  const shown = showsAll ? `All ${count} by kind and name, with their whole results` : latest;
  const toggle = (
    <button type="button" onClick={() => setShowsAll(!showsAll)}>
      {showsAll ? 'Latest steps' : 'All steps'}
    </button>
  );
  return (
    <Panel
      title="Steps"
      note={`${shown}; ${pluralize(unreadCount, 'unread message')}`}
      actions={toggle}
    >
      {showsAll ? (
        <AllSteps job={job} />
      ) : (
        <>
          <EarlierFailures job={job} />
          <Table
            label="Steps"
            columns={columns}
            rows={steps.map((step, position) => ({ ...step, position, job }))}
            getKey={({ position }) => position}
            empty={<Empty title="No step has started yet" />}
          />
        </>
      )}
    </Panel>
  );
}

/** Offers the failed steps that are too old for the table. */
const EarlierFailures = ({ job }: { readonly job: Job }) => (
  <>
    {job.kept_failures
      ?.filter(name => !job.steps?.some(step => step.kind === 'step' && step.name === name))
      .map(name => (
        <p key={name} class="notice warn">
          The earlier step <Name text={name} /> has failed.{' '}
          <StepAction job={job} step={{ name, kind: 'step', state: 'failed' }} />
        </p>
      ))}
  </>
);
