import { useState } from 'preact/hooks';
import { routeRequest } from '../../../api/calls/route-request.ts';
import { describeInstanceState, hasCompleted } from '../../../common/service-states.ts';
import { parseJson } from '../../api/http.ts';
import type { FeedEvent } from '../../api/use-feed.ts';
import { useResource } from '../../api/use-resource.ts';
import { none } from '../../model/format.ts';
import type { Deployment, Instance, Service } from '../../model/service-types.ts';
import { linkTo } from '../../state/location.ts';
import { FeedPanel } from '../../ui/feed-panel.tsx';
import { ItemHeader, Panel } from '../../ui/layout.tsx';
import { Empty, Loaded } from '../../ui/states.tsx';
import { type Column, Pager, pageSize, Table, usePages } from '../../ui/table.tsx';
import { Count, Name, StateBadge, Time } from '../../ui/values.tsx';
import { DeploymentActions, MoveAction, ScaleAction } from './deployment-actions.tsx';
import { PlacementTable } from './placements.tsx';
import { UpdatePanel } from './update-panel.tsx';

/** As `docker images` shows it. */
const shortIdLength = 12;
const logPeriods = {
  '': 'Last 100 lines',
  '10m': 'Last 10 minutes',
  '1h': 'Last hour',
  '1d': 'Last day',
};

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
  const pages = usePages<number>();
  const start = pages.start ?? 0;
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
      isOptional: true,
      cell: ({ addresses }) => (
        <Name text={addresses.map(({ address }) => address).join(' ') || none} />
      ),
    },
    {
      title: 'Message',
      kind: 'text',
      isOptional: true,
      cell: ({ message }) => <bdi>{message || none}</bdi>,
    },
    {
      title: 'Restarts',
      kind: 'number',
      isOptional: true,
      cell: ({ restarts }) => <Count value={restarts} />,
    },
    {
      title: 'Changed',
      kind: 'number',
      isOptional: true,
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
      <Table
        label={`Instances of ${name}`}
        columns={columns}
        rows={instances.slice(start, start + pageSize)}
        getKey={({ id }) => id}
        empty={<Empty title="No instances" />}
      />
      <Pager pages={pages} next={start + pageSize < instances.length ? start + pageSize : null} />
    </Panel>
  );
}

const renderLogLine = ({ data }: FeedEvent) => <bdi>{parseJson<{ line: string }>(data).line}</bdi>;

function Logs({ deployment: { name, services } }: Props) {
  const [service, setService] = useState('');
  const [since, setSince] = useState('');
  const started = services
    .filter(candidate => service === '' || candidate.name === service)
    .flatMap(({ instances }) => instances)
    .filter(({ state }) => state !== 'pending' && state !== 'starting');
  const query = {
    service: service || undefined,
    since: since || undefined,
    timestamps: true,
    follow: true,
  };
  const request = routeRequest('GET /v1/deployments/{name}/logs', { params: { name }, query });
  // A stream covers the instances that existed when it opened. The fragment, which is not sent,
  // makes the feed reconnect when they change.
  const fragment = started.map(({ id, node }) => `${id}@${node}`).join();
  const filter = (
    <>
      <select
        aria-label="Period"
        value={since}
        onChange={event => setSince(event.currentTarget.value)}
      >
        {Object.entries(logPeriods).map(([value, label]) => (
          <option key={value} value={value}>
            {label}
          </option>
        ))}
      </select>
      <select
        aria-label="Service"
        value={service}
        onChange={event => setService(event.currentTarget.value)}
      >
        <option value="">All services</option>
        {services.map(candidate => (
          <option key={candidate.name}>{candidate.name}</option>
        ))}
      </select>
    </>
  );
  return (
    <FeedPanel
      title="Logs"
      note="The output of the instances"
      request={
        started.length === 0 ? undefined : { ...request, path: `${request.path}#${fragment}` }
      }
      renderEvent={renderLogLine}
      actions={filter}
      empty={<Empty title="No output yet" />}
    />
  );
}
