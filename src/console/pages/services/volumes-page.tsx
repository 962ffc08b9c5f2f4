import { routeRequest } from '../../../api/calls/route-request.ts';
import { useResource } from '../../api/use-resource.ts';
import { formatBytes, none } from '../../model/format.ts';
import type { VolumeCopy } from '../../model/service-types.ts';
import { useAccess } from '../../state/session.ts';
import { Action } from '../../ui/action.tsx';
import { Panel } from '../../ui/layout.tsx';
import { Empty, Forbidden, Loaded } from '../../ui/states.tsx';
import { type Column, Pager, pageSize, Table, usePages } from '../../ui/table.tsx';
import { Name } from '../../ui/text.tsx';
import { StateBadge } from '../../ui/values.tsx';

const obstacles: Partial<Record<VolumeCopy['state'], string>> = {
  used: 'The deployment uses it',
  moving: 'It is being moved',
  deleting: 'It is already being deleted',
};

function DeleteAction({ deployment, name, id, kind, node, state }: VolumeCopy) {
  const isHostData = kind === 'bind' || kind === 'external';
  const label = isHostData ? 'Forget' : 'Delete';
  return (
    <Action
      label={label}
      subject={`${name} of ${deployment} on ${node}`}
      isDestructive
      needs={['services:deploy']}
      obstacle={obstacles[state]}
      dialog={{
        title: `${label} ${name} of ${deployment} on ${node}?`,
        body: isHostData
          ? 'Its data stays, but no longer ties the next deployment to this node.'
          : 'Its data is deleted. This cannot be undone.',
      }}
      run={({ write }) =>
        write('DELETE /v1/volumes/{name}', { params: { name: deployment }, query: { volume: id } })
      }
      done={isHostData ? 'The volume was forgotten.' : 'The volume is being deleted.'}
    />
  );
}

const columns: Column<VolumeCopy>[] = [
  { title: 'Volume', cell: ({ name }) => <Name text={name} /> },
  { title: 'Deployment', cell: ({ deployment }) => <Name text={deployment} /> },
  { title: 'Node', cell: ({ node }) => node },
  { title: 'State', cell: ({ state }) => <StateBadge state={state} /> },
  { title: 'Size', kind: 'number', cell: copy => formatBytes(copy.size_bytes) },
  {
    title: 'Last user',
    cell: ({ services }) => <Name text={services.join(', ') || none} />,
  },
  {
    title: 'Message',
    kind: 'text',
    cell: ({ message }) => <Name text={message || none} />,
  },
  { title: 'Actions', kind: 'actions', cell: DeleteAction },
];

export function VolumesPage() {
  const canRead = useAccess().can('services:read');
  const pages = usePages<string>('volumes');
  const page = useResource(
    canRead
      ? routeRequest('GET /v1/volumes', { query: { start: pages.start, limit: pageSize } })
      : undefined,
  );
  if (!canRead) return <Forbidden permission="services:read" />;
  const empty = <Empty title="No volumes">A volume appears when a service first mounts it.</Empty>;
  return (
    <Panel title="Volumes" note="A volume outlives its deployment until you delete it.">
      <Loaded resource={page}>
        {({ volumes }) => (
          <Table
            label="Volumes"
            columns={columns}
            rows={volumes}
            getKey={({ deployment, kind, id }) => `${deployment} ${kind} ${id}`}
            empty={empty}
          />
        )}
      </Loaded>
      <Pager pages={pages} next={page.data?.next} />
    </Panel>
  );
}
