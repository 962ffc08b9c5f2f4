import { type ResponseBody, routeRequest } from '../../../api/calls/route-request.ts';
import { useResource } from '../../api/use-resource.ts';
import { capitalize, formatBytes, formatCount, none, pluralize } from '../../model/format.ts';
import { linkTo, navigate, useLocation } from '../../state/location.ts';
import { useAccess } from '../../state/session.ts';
import { Lookup } from '../../ui/forms.tsx';
import { Facts, Panel } from '../../ui/layout.tsx';
import { Empty, Forbidden, Loaded } from '../../ui/states.tsx';
import { type Column, Table } from '../../ui/table.tsx';
import { Name } from '../../ui/text.tsx';
import { Badge, Count } from '../../ui/values.tsx';
import { QueryForm } from './machine-query.tsx';

type Machine = MachineList['machines'][number];

type MachineList = ResponseBody<'GET /v1/machines'>;

const path = '/data/machines';

function Status({ version, waiting }: Machine) {
  if (waiting === null) {
    return version === null ? (
      <Badge tone="neutral">inactive</Badge>
    ) : (
      <Badge tone="good">active</Badge>
    );
  }
  return <Badge tone="warn">{version === null ? 'waiting' : 'upgrade waiting'}</Badge>;
}

const columns: Column<Machine>[] = [
  {
    title: 'Machine',
    kind: 'text',
    cell: ({ name }) => <Name text={name} href={linkTo(path, { machine: name })} />,
  },
  { title: 'Status', cell: Status },
  { title: 'Version', kind: 'number', cell: ({ version }) => version ?? none },
  { title: 'Size', kind: 'number', cell: ({ bytes }) => formatBytes(bytes) },
  {
    title: 'Revision',
    kind: 'number',
    cell: ({ revision }) => <Count value={revision} />,
  },
];

export function MachinesPage() {
  const selected = useLocation().param('machine');
  const prefixes = useAccess().prefixes('machines:read');
  const canList = prefixes.includes('');
  const list = useResource(canList ? routeRequest('GET /v1/machines', {}) : undefined);
  if (prefixes.length === 0) return <Forbidden permission="machines:read" />;
  const lookup = (
    <Lookup label="Machine name" button="Open" onSubmit={machine => navigate(path, { machine })} />
  );
  return (
    <div class={selected === undefined ? 'stack' : 'columns has-selection'}>
      <Panel
        title="Custom state machines"
        note={list.data && pluralize(list.data.machines.length, 'machine')}
        actions={canList ? undefined : lookup}
      >
        {canList ? (
          <Loaded resource={list}>
            {({ machines }) => <MachineTable machines={machines} selected={selected} />}
          </Loaded>
        ) : (
          <Empty title="Open a machine by name">
            Your token can query machines that start with {prefixes.join(' or ')}
          </Empty>
        )}
      </Panel>
      {selected !== undefined && (
        <Panel key={selected} title={<Name text={selected} />}>
          {canList ? (
            <Loaded resource={list}>
              {({ machines }) => (
                <Details machine={machines.find(({ name }) => name === selected)} />
              )}
            </Loaded>
          ) : (
            <QueryForm machine={selected} queries={undefined} />
          )}
        </Panel>
      )}
    </div>
  );
}

const MachineTable = (props: MachineList & { readonly selected: string | undefined }) => (
  <Table
    label="Machines"
    columns={columns}
    rows={props.machines}
    getKey={({ name }) => name}
    isSelected={({ name }) => name === props.selected}
    empty={
      <Empty title="No custom state machines">
        A custom state machine replicates your own state and logic. To add one, start every server
        with <code>--machine FILE</code>.
      </Empty>
    }
  />
);

const Names = ({ names }: { readonly names: readonly string[] }) => (
  <span class="links">
    {names.length === 0 ? none : names.map(name => <Name key={name} text={name} />)}
  </span>
);

function Details({ machine }: { readonly machine: Machine | undefined }) {
  if (machine === undefined) return <Empty title="There is no such machine" />;
  const { name, version, revision, bytes, commands, queries, waiting } = machine;
  return (
    <>
      {waiting !== null && (
        <p class="notice warn">
          <strong>The next version is waiting.</strong> <bdi>{capitalize(waiting)}</bdi>
        </p>
      )}
      <Facts
        items={{
          'Active version': version ?? none,
          Size: formatBytes(bytes),
          Revision: formatCount(revision),
          Commands: <Names names={commands} />,
        }}
      />
      {queries.length > 0 ? (
        <QueryForm machine={name} queries={queries} />
      ) : (
        <Empty title={version === null ? 'No version is active' : 'This machine has no queries'} />
      )}
    </>
  );
}
