import { routeRequest } from '../../../api/calls/route-request.ts';
import { useResource } from '../../api/use-resource.ts';
import type { DeploymentSummary } from '../../model/service-types.ts';
import { linkTo, useLocation } from '../../state/location.ts';
import { useAccess } from '../../state/session.ts';
import { Panel } from '../../ui/layout.tsx';
import { Empty, Forbidden, Loaded } from '../../ui/states.tsx';
import { type Column, Pager, pageSize, Table, usePages } from '../../ui/table.tsx';
import { Name } from '../../ui/text.tsx';
import { StateBadge, Time } from '../../ui/values.tsx';
import { DeploymentPage } from './deployment-page.tsx';

const columns: Column<DeploymentSummary>[] = [
  {
    title: 'Deployment',
    cell: ({ name }) => <Name text={name} href={linkTo('/services', { name })} />,
  },
  { title: 'State', cell: ({ state }) => <StateBadge state={state ?? 'unknown'} /> },
  { title: 'Services', kind: 'text', cell: ({ services }) => <Name text={services.join(', ')} /> },
  { title: 'Changed by', cell: ({ by }) => <Name text={by} /> },
  { title: 'Changed', kind: 'number', cell: deployment => <Time at={deployment.changed_at} /> },
];

export function DeploymentsPage() {
  const name = useLocation().param('name');
  if (!useAccess().can('services:read')) return <Forbidden permission="services:read" />;
  return name === undefined ? <Deployments /> : <DeploymentPage key={name} name={name} />;
}

function Deployments() {
  const pages = usePages<string>('deployments');
  const page = useResource(
    routeRequest('GET /v1/deployments', { query: { start: pages.start, limit: pageSize } }),
  );
  const empty = (
    <Empty title="No deployments">
      Start the servers with <code>--workloads</code>, then run <code>gossip-raft deploy FILE</code>
      .
    </Empty>
  );
  return (
    <Panel title="Deployments" note="Each runs the services of one Compose file.">
      <Loaded resource={page}>
        {({ deployments }) => (
          <Table
            label="Deployments"
            columns={columns}
            rows={deployments}
            getKey={({ name }) => name}
            empty={empty}
          />
        )}
      </Loaded>
      <Pager pages={pages} next={page.data?.next} />
    </Panel>
  );
}
