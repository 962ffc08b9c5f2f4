import { routeRequest } from '../../../api/calls/route-request.ts';
import { describeInstanceState, hasCompleted } from '../../../common/service-states.ts';
import { useResource } from '../../api/use-resource.ts';
import { none } from '../../model/format.ts';
import type { Deployment, Instance, Service } from '../../model/service-types.ts';
import { linkTo } from '../../state/location.ts';
import { ItemHeader, Panel } from '../../ui/layout.tsx';
import { Empty, Loaded } from '../../ui/states.tsx';
import { type Column, PagedTable } from '../../ui/table.tsx';
import { Name } from '../../ui/text.tsx';
import { Count, StateBadge, Time } from '../../ui/values.tsx';
import { DeploymentActions, MoveAction, ScaleAction } from './deployment-actions.tsx';
import { Logs } from './logs.tsx';
import { PlacementTable } from './placements.tsx';
import { UpdatePanel } from './update-panel.tsx';

/** As `docker images` shows it. */
const shortIdLength = 12;

type Props = { readonly deployment: Deployment };

export function DeploymentPage({ name }: { readonly name: string }) {
  const resource = useResource(routeRequest('GET /v1/deployments/{name}', { params: { name } }));
  return (
    <>
      <ItemHeader crumbs={[{ label: 'All deployments', href: linkTo('/services') }]} name={name}>
        {resource.data !== undefined && <DeploymentActions deployment={resource.data} />}
      </ItemHeader>
      <Loaded resource={resource}>
        {deployment => (
          <>
            <UpdatePanel update={deployment.update} />
            {deployment.services.map(service => (
              <ServicePanel key={service.name} deployment={deployment} service={service} />
            ))}
            <Logs deployment={deployment} />
            <Panel title="Placements" note="Why each instance is where it is, newest first">
              <PlacementTable placements={deployment.decisions} />
            </Panel>
          </>
        )}
      </Loaded>
    </>
  );
}

function ServicePanel({ deployment, service }: Props & { readonly service: Service }) {
  const { name, replicas, instances, image } = service;
  const healthyCount = instances.filter(({ state }) => state === 'healthy').length;
  const completedCount = instances.filter(hasCompleted).length;
  const progress =
    completedCount > 0
      ? `${completedCount} of ${replicas} completed`
      : `${healthyCount} of ${replicas} healthy`;
  const imageId = image?.id ? ` (${image.id.replace('sha256:', '').slice(0, shortIdLength)})` : '';
  const ports = deployment.published
    .filter(port => port.service === name)
    .map(({ host, port, message }) => `published at ${host}:${port}${message && ` (${message})`}`);
  const columns: Column<Instance>[] = [
    { title: 'Instance', cell: ({ id }) => <Name text={id} /> },
    { title: 'State', cell: instance => <StateBadge state={describeInstanceState(instance)} /> },
    { title: 'Node', cell: ({ node }) => node ?? none },
    {
      title: 'Addresses',
      cell: ({ addresses }) => (
        <Name text={addresses.map(({ address }) => address).join(' ') || none} />
      ),
    },
    {
      title: 'Message',
      kind: 'text',
      cell: ({ message }) => <Name text={message || none} />,
    },
    {
      title: 'Restarts',
      kind: 'number',
      cell: ({ restarts }) => <Count value={restarts} />,
    },
    {
      title: 'Changed',
      kind: 'number',
      cell: instance => <Time at={instance.changed_at} />,
    },
    {
      title: 'Actions',
      kind: 'actions',
      cell: instance => <MoveAction deployment={deployment} instance={instance} />,
    },
  ];
  return (
    <Panel
      title={name}
      note={[progress, ...(image ? [`image ${image.name}${imageId}`] : []), ...ports].join(', ')}
      actions={<ScaleAction deployment={deployment} service={service} />}
    >
      <PagedTable
        label={`Instances of ${name}`}
        columns={columns}
        rows={instances}
        getKey={({ id }) => id}
        empty={<Empty title="No instances" />}
      />
    </Panel>
  );
}
