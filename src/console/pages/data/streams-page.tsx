import { type ResponseBody, routeRequest } from '../../../api/calls/route-request.ts';
import { useResource } from '../../api/use-resource.ts';
import { linkTo, useLocation } from '../../state/location.ts';
import { useAccess } from '../../state/session.ts';
import { PrefixFilter } from '../../ui/forms.tsx';
import { Panel } from '../../ui/layout.tsx';
import { Empty, Forbidden, Loaded } from '../../ui/states.tsx';
import { type Column, Pager, pageSize, Table, usePages } from '../../ui/table.tsx';
import { Count, Name, StateBadge } from '../../ui/values.tsx';
import { StreamLink } from './journal-filter.tsx';

type Stream = ResponseBody<'GET /v1/streams'>['streams'][number];
type Consumer = ResponseBody<'GET /v1/consumers'>['consumers'][number];

const streamColumns: Column<Stream>[] = [
  { title: 'Stream', kind: 'text', cell: ({ name }) => <StreamLink stream={name} /> },
  { title: 'Last entry', kind: 'number', cell: ({ last }) => last },
];

function describeState({ holder, overtaken }: Consumer): string {
  if (overtaken) return 'overtaken';
  return holder === undefined ? 'stopped' : 'running';
}

const consumerColumns: Column<Consumer>[] = [
  {
    title: 'Consumer',
    kind: 'text',
    cell: ({ name, stream, prefix, next }) => (
      <Name text={name} href={linkTo('/data/journal', { stream, prefix, from: next || 1 })} />
    ),
  },
  {
    title: 'Stream or prefix',
    kind: 'text',
    isOptional: true,
    cell: ({ stream, prefix = '' }) => <Name text={stream ?? `${prefix}*`} />,
  },
  { title: 'State', cell: consumer => <StateBadge state={describeState(consumer)} /> },
  { title: 'Next entry', kind: 'number', isOptional: true, cell: ({ next }) => next || 'oldest' },
  { title: 'Lag', kind: 'number', cell: ({ lag }) => <Count value={lag} /> },
];

export function StreamsPage() {
  const access = useAccess();
  const prefixes = access.prefixes('journal:read');
  const prefix = useLocation().param('prefix') ?? prefixes[0];
  return (
    <div class="stack">
      {(access.can('locks:read', 'consumers:') || access.can('cluster:monitor')) && <Consumers />}
      {prefixes.length === 0 ? (
        <Forbidden permission="journal:read" />
      ) : (
        <Streams key={prefix} prefix={prefix} readablePrefixes={prefixes} />
      )}
    </div>
  );
}

function Consumers() {
  const list = useResource(routeRequest('GET /v1/consumers', {}));
  const empty = (
    <Empty title="No consumers">
      Start one with <code>client.log.consume</code>.
    </Empty>
  );
  return (
    <Panel title="Consumers" note="The lag counts the entries of all streams.">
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

function Streams(props: {
  readonly prefix: string | undefined;
  readonly readablePrefixes: readonly string[];
}) {
  const pages = usePages<string>();
  const query = { prefix: props.prefix, start: pages.start, limit: pageSize };
  const page = useResource(routeRequest('GET /v1/streams', { query }));
  const empty = (
    <Empty title="No streams">
      Append to one with <code>POST /put_all?stream=NAME</code>.
    </Empty>
  );
  return (
    <Panel title="Streams">
      <PrefixFilter label="Stream prefix" path="/data/streams" {...props} />
      <Loaded resource={page}>
        {({ streams }) => (
          <Table
            label="Streams"
            columns={streamColumns}
            rows={streams}
            getKey={({ name }) => name}
            empty={empty}
          />
        )}
      </Loaded>
      <Pager pages={pages} next={page.data?.next} />
    </Panel>
  );
}
