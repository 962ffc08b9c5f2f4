import { routeRequest } from '../../../api/calls/route-request.ts';
import { getWithText } from '../../api/http.ts';
import { useResource } from '../../api/use-resource.ts';
import { none } from '../../model/format.ts';
import type { Job, StoredStep } from '../../model/job-types.ts';
import { useViewState } from '../../state/view-state.ts';
import { Lookup } from '../../ui/forms.tsx';
import { Empty, Loaded } from '../../ui/states.tsx';
import { type Column, Pager, pageSize, Table, usePages } from '../../ui/table.tsx';
import { Name } from '../../ui/text.tsx';
import { StateBadge, Time } from '../../ui/values.tsx';
import { StepAction } from './step-actions.tsx';

type StepPage = { readonly steps: readonly StoredStep[]; readonly next: string | null };

/** A page holds whole results, which can be large. */
const refreshIntervalMs = 10_000;

/** Pages through all steps of a job in the order of their keys, which are `KIND/NAME/INDEX`. */
export function AllSteps({ job }: { readonly job: Job }) {
  const [name, setName] = useViewState('step name', '');
  const pages = usePages<string>('steps', job.id, name);
  const start = pages.start ?? (name === '' ? undefined : `step/${name}`);
  const page = useResource(
    routeRequest('GET /v1/jobs/{id}/steps', {
      params: { id: job.id },
      query: { start, limit: pageSize },
    }),
    {
      intervalMs: refreshIntervalMs,
      version: job.changed_at,
      load: request => getWithText<StepPage>(request, { depth: 3, names: ['result', 'error'] }),
    },
  );
  const columns: Column<StoredStep>[] = [
    { title: 'Step', cell: step => <Name text={step.name} /> },
    { title: 'Kind', cell: ({ kind }) => kind },
    { title: 'State', cell: ({ state }) => <StateBadge state={state} /> },
    { title: 'Changed', cell: step => <Time at={step.changed_at} /> },
    {
      title: 'Result or error',
      kind: 'text',
      cell: step => <Name text={step.result ?? step.error ?? none} />,
    },
    { title: 'Actions', kind: 'actions', cell: step => <StepAction job={job} step={step} /> },
  ];
  return (
    <>
      <div class="toolbar">
        <Lookup
          label="Step name"
          button="Go to"
          value={name}
          onSubmit={text => setName(text ?? '')}
        />
      </div>
      <Loaded resource={page}>
        {({ steps }) => (
          <Table
            label="Steps"
            columns={columns}
            rows={steps}
            getKey={({ key }) => key}
            empty={<Empty title="No steps from this name on" />}
          />
        )}
      </Loaded>
      <Pager pages={pages} next={page.data?.next} />
    </>
  );
}
