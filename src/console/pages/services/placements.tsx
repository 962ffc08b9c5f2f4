import { routeRequest } from '../../../api/calls/route-request.ts';
import { useResource } from '../../api/use-resource.ts';
import type { Placement } from '../../model/service-types.ts';
import { linkTo } from '../../state/location.ts';
import { useAccess } from '../../state/session.ts';
import { Panel } from '../../ui/layout.tsx';
import { Empty, Forbidden, Loaded } from '../../ui/states.tsx';
import { type Column, Pager, pageSize, Table, usePages } from '../../ui/table.tsx';
import { Name } from '../../ui/text.tsx';
import { Time } from '../../ui/values.tsx';

/** The largest page that the API returns. */
const placementsMax = 1000;

function showReason({ why, scores }: Placement) {
  if (scores.length === 0) return why;
  return (
    <details>
      <summary>{why}</summary>
      <ul class="scores">
        {scores.map(({ node, score, why: explanation }) => (
          <li key={node}>
            <strong>{node}</strong> {score === null ? 'excluded' : `score ${score}`}{' '}
            <span class="muted">({explanation})</span>
          </li>
        ))}
      </ul>
    </details>
  );
}

const columns: Column<Placement>[] = [
  { title: 'When', cell: ({ at }) => <Time at={at} /> },
  {
    title: 'Instance',
    cell: ({ deployment, instance }) => (
      <Name text={instance} href={linkTo('/services', { name: deployment })} />
    ),
  },
  { title: 'Node', cell: ({ from, to }) => `${from === null ? '' : `${from} → `}${to ?? 'none'}` },
  { title: 'Reason', kind: 'text', cell: showReason },
];

export const PlacementTable = ({ placements }: { readonly placements: readonly Placement[] }) => (
  <Table
    label="Placements"
    columns={columns}
    rows={placements}
    getKey={({ number }) => number}
    empty={
      <Empty title="No placements">
        The scheduler records why it starts or moves each instance.
      </Empty>
    }
  />
);

export function PlacementsPage() {
  const canRead = useAccess().can('services:read');
  const pages = usePages<number>('placements');
  const start = pages.start ?? 0;
  const end = start + pageSize;
  // The API has no cursor here, so load all pages up to this one, and one more decision.
  const request = routeRequest('GET /v1/placements', {
    query: { limit: Math.min(placementsMax, end + 1) },
  });
  const resource = useResource(canRead ? request : undefined);
  if (!canRead) return <Forbidden permission="services:read" />;
  return (
    <Panel
      title="Placements"
      note="The scheduler's decisions, newest first. Open one to compare the nodes."
    >
      <Loaded resource={resource}>
        {({ placements }) => <PlacementTable placements={placements.slice(start, end)} />}
      </Loaded>
      <Pager pages={pages} next={resource.data?.placements[end] === undefined ? null : end} />
    </Panel>
  );
}
