import { routeRequest } from '../../../api/calls/route-request.ts';
import { useResource } from '../../api/use-resource.ts';
import { none } from '../../model/format.ts';
import type { ServiceNode } from '../../model/service-types.ts';
import { useAccess } from '../../state/session.ts';
import { Action, type ActionContext } from '../../ui/action.tsx';
import { Panel } from '../../ui/layout.tsx';
import { Empty, Forbidden, Loaded } from '../../ui/states.tsx';
import { type Column, Table } from '../../ui/table.tsx';
import { Name } from '../../ui/text.tsx';
import { Count, Meter, StateBadge } from '../../ui/values.tsx';

function NodeActions({ name, state }: ServiceNode) {
  if (state === 'without services') return null;
  const common = { subject: name, needs: ['cluster:admin'] } as const;
  const post =
    (action: 'cordon' | 'uncordon' | 'drain') =>
    ({ write }: ActionContext) =>
      write(`POST /v1/nodes/{node}/${action}`, { params: { node: name } });
  const isClosed = state === 'cordoned' || state === 'draining';
  return (
    <>
      <Action
        {...common}
        label={isClosed ? 'Uncordon' : 'Cordon'}
        run={post(isClosed ? 'uncordon' : 'cordon')}
        done={`${name} is ${isClosed ? 'open' : 'cordoned'}.`}
      />
      <Action
        {...common}
        label="Drain"
        isDestructive
        obstacle={state === 'draining' ? 'It is already draining' : undefined}
        dialog={{
          title: `Drain ${name}?`,
          body: 'Its instances move to other nodes, and it gets no new ones until you uncordon it.',
        }}
        run={post('drain')}
        done="The drain has begun."
      />
    </>
  );
}

const showDrivers = ({ drivers }: ServiceNode) => (
  <span class="links">
    {Object.entries(drivers).map(([driver, { usable, note }]) => (
      <span key={driver} class={usable ? '' : 'muted'} title={note}>
        {usable ? driver : `no ${driver}`}
      </span>
    ))}
  </span>
);

const formatLabels = ({ labels }: ServiceNode): string =>
  Object.entries(labels)
    .map(label => label.join('='))
    .join(', ') || none;

const columns: Column<ServiceNode>[] = [
  { title: 'Node', cell: ({ name }) => <strong>{name}</strong> },
  { title: 'State', cell: ({ state }) => <StateBadge state={state} /> },
  { title: 'CPU', cell: ({ cpu }) => <Meter fraction={cpu} /> },
  { title: 'Memory', cell: ({ memory }) => <Meter fraction={memory} /> },
  { title: 'Load level', kind: 'number', cell: ({ level }) => level ?? none },
  {
    title: 'Instances',
    kind: 'number',
    cell: ({ instances }) => <Count value={instances.length} />,
  },
  { title: 'Drivers', cell: showDrivers },
  {
    title: 'Labels',
    kind: 'text',
    cell: node => <Name text={formatLabels(node)} />,
  },
  { title: 'Actions', kind: 'actions', cell: NodeActions },
];

export function NodesPage() {
  const canRead = useAccess().can('services:read');
  const resource = useResource(canRead ? routeRequest('GET /v1/nodes', {}) : undefined);
  if (!canRead) return <Forbidden permission="services:read" />;
  const empty = (
    <Empty title="No server runs services">
      Start the servers with <code>--workloads</code>, or add <code>workloads</code> to the
      configuration.
    </Empty>
  );
  return (
    <Panel title="Nodes" note="The load that each server last reported">
      <Loaded resource={resource}>
        {({ nodes }) => (
          <Table
            label="Nodes"
            columns={columns}
            rows={nodes}
            getKey={({ name }) => name}
            empty={empty}
          />
        )}
      </Loaded>
    </Panel>
  );
}
