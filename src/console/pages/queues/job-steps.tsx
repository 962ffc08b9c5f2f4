import { formatDuration, none, pluralize } from '../../model/format.ts';
import type { Job, JobSummary, Step } from '../../model/job-types.ts';
import { Panel } from '../../ui/layout.tsx';
import { Empty } from '../../ui/states.tsx';
import { type Column, Table } from '../../ui/table.tsx';
import { Name, StateBadge, Time } from '../../ui/values.tsx';
import { StepAction } from './step-actions.tsx';

/** From the step's first start to its end, including its retries. */
function formatStepDuration({ state, started_at: start, changed_at: end }: Step): string {
  const isKnown = start !== undefined && state !== 'running' && state !== 'waiting';
  return isKnown ? formatDuration(Math.max(0, Date.parse(end) - Date.parse(start))) : none;
}

const columns: Column<Step & { readonly position: number; readonly job: Job }>[] = [
  { title: 'Step', cell: ({ name }) => <Name text={name} /> },
  { title: 'Kind', isOptional: true, cell: ({ kind }) => kind },
  { title: 'State', cell: ({ state }) => <StateBadge state={state} /> },
  { title: 'Attempts', kind: 'number', isOptional: true, cell: ({ attempt }) => attempt || none },
  { title: 'Duration', kind: 'number', isOptional: true, cell: formatStepDuration },
  { title: 'Changed', isOptional: true, cell: step => <Time at={step.changed_at} /> },
  {
    title: 'Result or error',
    kind: 'text',
    cell: step => <bdi class="name">{step.result_preview ?? step.error ?? none}</bdi>,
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
  const { steps, step_count: count = 0, unread_messages: unreadCount = 0 } = job;
  if (steps === undefined) return null;
  const shown =
    count > steps.length ? `The last ${steps.length} of ${count}` : 'In order of their start';
  return (
    <Panel title="Steps" note={`${shown}; ${pluralize(unreadCount, 'unread message')}`}>
      <Table
        label="Steps"
        columns={columns}
        rows={steps.map((step, position) => ({ ...step, position, job }))}
        getKey={({ position }) => position}
        empty={<Empty title="No step has started yet" />}
      />
    </Panel>
  );
}
