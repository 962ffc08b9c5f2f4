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

/** In the order of the steps' keys, which are `KIND/NAME/INDEX`. */
const kinds: readonly StoredStep['kind'][] = ['receive', 'sleep', 'step'];

const requestSteps = (id: string, start: string | undefined) =>
  routeRequest('GET /v1/jobs/{id}/steps', { params: { id }, query: { start, limit: pageSize } });

const readSteps = (id: string, start: string | undefined): Promise<StepPage> =>
  getWithText(requestSteps(id, start), { depth: 3, names: ['result', 'error'] });

/** Reads a page of the steps of all kinds whose names start with `name`. */
async function findSteps(id: string, name: string, start = ''): Promise<StepPage> {
  const steps: StoredStep[] = [];
  for (const prefix of kinds.map(kind => `${kind}/${name}`)) {
    const isContinued = start.startsWith(prefix);
    if (start > prefix && !isContinued) continue;
    const page = await readSteps(id, isContinued ? start : prefix);
    steps.push(...page.steps.filter(({ key }) => key.startsWith(prefix)));
    if (page.next?.startsWith(prefix)) return { steps, next: page.next };
  }
  return { steps, next: null };
}

/** Pages through all steps of a job, by kind and name. */
export function AllSteps({ job }: { readonly job: Job }) {
  const [name, setName] = useViewState('step name', '');
  const pages = usePages<string>('steps', job.id, name);
  const page = useResource(requestSteps(job.id, pages.start ?? name), {
    intervalMs: refreshIntervalMs,
    version: job.changed_at,
    load: () =>
      name === '' ? readSteps(job.id, pages.start) : findSteps(job.id, name, pages.start),
  });
  const columns: Column<StoredStep>[] = [
    { title: 'Step', kind: 'text', cell: step => <Name text={step.name} /> },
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
          button="Filter"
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
            empty={<Empty title={name === '' ? 'No steps' : 'No steps with this name'} />}
          />
        )}
      </Loaded>
      <Pager pages={pages} next={page.data?.next} />
    </>
  );
}
