import type { Deployment } from '../../model/service-types.ts';
import { Panel } from '../../ui/layout.tsx';
import { Empty } from '../../ui/states.tsx';
import { type Column, Table } from '../../ui/table.tsx';
import { Name } from '../../ui/text.tsx';
import { Count, StateBadge } from '../../ui/values.tsx';
import { Visible } from '../../ui/visible.tsx';

type Update = NonNullable<Deployment['update']>;

const columns: Column<Update['services'][number]>[] = [
  { title: 'Service', cell: ({ name }) => <Name text={name} /> },
  { title: 'State', cell: ({ state }) => <StateBadge state={state.replace('_', ' ')} /> },
  { title: 'Done', kind: 'number', cell: ({ updated, replicas }) => `${updated} of ${replicas}` },
  { title: 'Failed', kind: 'number', cell: ({ failed }) => <Count value={failed} /> },
];

/** Shows an update that is in progress or has had a failure. */
export function UpdatePanel({ update }: Pick<Deployment, 'update'>) {
  if (update === null) return null;
  const { state, failure, services, kept } = update;
  if (failure === null && (state === 'completed' || state === 'rolled_back')) return null;
  const keptNote =
    kept.length === 0 ? '' : `. Still on the new release until you roll back: ${kept.join(', ')}`;
  const note =
    failure && `${failure.instance} failed: ${failure.message.split('\n')[0]}${keptNote}`;
  return (
    <Panel title="Update" note={<Visible text={note ?? 'Instances are being replaced'} />}>
      <Table
        label="Update"
        columns={columns}
        rows={services}
        getKey={({ name }) => name}
        empty={<Empty title="No services" />}
      />
    </Panel>
  );
}
