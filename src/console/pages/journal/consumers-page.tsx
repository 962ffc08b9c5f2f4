import { type ResponseBody, routeRequest } from '../../../api/calls/route-request.ts';
import { exactLagMax } from '../../../common/consumer-limits.ts';
import { describeStreamFilter } from '../../../common/journal-filter.ts';
import { useResource } from '../../api/use-resource.ts';
import { formatCount, formatDuration, none } from '../../model/format.ts';
import { linkTo } from '../../state/location.ts';
import { useAccess } from '../../state/session.ts';
import { Panel } from '../../ui/layout.tsx';
import { Empty, Forbidden, Loaded } from '../../ui/states.tsx';
import { type Column, Table } from '../../ui/table.tsx';
import { Count, Name, StateBadge } from '../../ui/values.tsx';

type Consumer = ResponseBody<'GET /v1/consumers'>['consumers'][number];

function describeState({ holder, overtaken, stuck, error }: Consumer): string {
  if (overtaken) return 'overtaken';
  if (holder === undefined) return 'stopped';
  if (stuck) return 'stuck';
  return error === undefined ? 'running' : 'failing';
}

const consumerColumns: Column<Consumer>[] = [
  {
    title: 'Consumer',
    kind: 'text',
    cell: ({ name, stream, prefix, next }) => (
      <Name text={name} href={linkTo('/journal', { stream, prefix, from: next || 1 })} />
    ),
  },
  {
    title: 'Stream or prefix',
    kind: 'text',
    isOptional: true,
    cell: consumer => <Name text={describeStreamFilter(consumer)} />,
  },
  { title: 'State', cell: consumer => <StateBadge state={describeState(consumer)} /> },
  { title: 'Next entry', kind: 'number', isOptional: true, cell: ({ next }) => next || 'oldest' },
  {
    title: 'Lag',
    kind: 'number',
    isOptional: true,
    cell: ({ lag }) => (lag > exactLagMax ? `up to ${formatCount(lag)}` : <Count value={lag} />),
  },
  { title: 'Age', kind: 'number', cell: ({ age_ms: ageMs }) => formatDuration(ageMs) },
  { title: 'Last error', kind: 'text', cell: ({ error = none }) => <Name text={error} /> },
];

export function ConsumersPage() {
  const access = useAccess();
  const canList = access.can('locks:read', 'consumers:') || access.can('cluster:monitor');
  return canList ? <Consumers /> : <Forbidden permission="locks:read" />;
}

function Consumers() {
  const list = useResource(routeRequest('GET /v1/consumers', {}));
  const empty = (
    <Empty title="No consumers">
      Start one with <code>client.log.consume</code>.
    </Empty>
  );
  return (
    <Panel title="Consumers" note="The age is that of the first waiting entry.">
      <Loaded resource={list}>
        {({ consumers }) => (
          <Table
            label="Consumers"
            columns={consumerColumns}
            rows={consumers}
            getKey={({ name }) => name}
            empty={empty}
          />
        )}
      </Loaded>
    </Panel>
  );
}
