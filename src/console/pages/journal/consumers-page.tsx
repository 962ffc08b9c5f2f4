import { type ResponseBody, routeRequest } from '../../../api/calls/route-request.ts';
import { exactLagMax } from '../../../common/consumer-limits.ts';
import { describeStreamFilter } from '../../../common/journal-filter.ts';
import { toHolderName } from '../../../common/lock-holder.ts';
import { useResource } from '../../api/use-resource.ts';
import { formatCount, formatDuration, none } from '../../model/format.ts';
import { canListConsumers } from '../../sections.ts';
import { linkTo } from '../../state/location.ts';
import { useAccess } from '../../state/session.ts';
import { Panel } from '../../ui/layout.tsx';
import { Empty, Forbidden, Loaded } from '../../ui/states.tsx';
import { type Column, PagedTable } from '../../ui/table.tsx';
import { Name } from '../../ui/text.tsx';
import { Count, StateBadge } from '../../ui/values.tsx';

type Consumer = ResponseBody<'GET /v1/consumers'>['consumers'][number];

function describeState({ holder, overtaken, stuck, error }: Consumer): string {
  if (overtaken) return 'overtaken';
  if (holder === undefined) return 'stopped';
  if (stuck) return 'stuck';
  return error === undefined ? 'running' : 'failing';
}

function showProblem({ overtaken, lost, next, error }: Consumer) {
  if (!overtaken) return <Name text={error ?? none} />;
  // A server of the previous release does not report the range.
  const range = lost ? `from ${lost.first} to ${lost.last}` : `at or after ${next || 'its start'}`;
  return (
    <>
      Lost entries {range}. {error !== undefined && <Name text={error} />}
    </>
  );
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
    cell: consumer => <Name text={describeStreamFilter(consumer)} />,
  },
  { title: 'State', cell: consumer => <StateBadge state={describeState(consumer)} /> },
  {
    title: 'Process',
    kind: 'text',
    cell: ({ holder = none }) => <Name text={toHolderName(holder)} />,
  },
  { title: 'Next entry', kind: 'number', cell: ({ next }) => next || 'oldest' },
  {
    title: 'Lag',
    kind: 'number',
    cell: ({ lag }) => (lag > exactLagMax ? `up to ${formatCount(lag)}` : <Count value={lag} />),
  },
  { title: 'Age', kind: 'number', cell: ({ age_ms: ageMs }) => formatDuration(ageMs) },
  { title: 'Problem', kind: 'text', cell: showProblem },
];

export function ConsumersPage() {
  return canListConsumers(useAccess()) ? <Consumers /> : <Forbidden permission="locks:read" />;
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
          <PagedTable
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
