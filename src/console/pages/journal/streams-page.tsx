import { type ResponseBody, routeRequest } from '../../../api/calls/route-request.ts';
import { useResource } from '../../api/use-resource.ts';
import { useLocation } from '../../state/location.ts';
import { useAccess } from '../../state/session.ts';
import { PrefixFilter } from '../../ui/forms.tsx';
import { Panel } from '../../ui/layout.tsx';
import { Empty, Forbidden, Loaded } from '../../ui/states.tsx';
import { type Column, Pager, pageSize, Table, usePages } from '../../ui/table.tsx';
import { StreamLink } from './journal-filter.tsx';
import { RetentionPanel } from './retention-panel.tsx';

type Stream = ResponseBody<'GET /v1/streams'>['streams'][number];

const streamColumns: Column<Stream>[] = [
  { title: 'Stream', kind: 'text', cell: ({ name }) => <StreamLink stream={name} /> },
  { title: 'Last entry', kind: 'number', cell: ({ last }) => last },
];

export function StreamsPage() {
  const access = useAccess();
  const prefixes = access.prefixes('journal:read');
  const prefix = useLocation().param('prefix') ?? prefixes[0];
  return (
    <>
      {access.can('cluster:monitor') && <RetentionPanel />}
      {prefixes.length === 0 ? (
        <Forbidden permission="journal:read" />
      ) : (
        <Streams key={prefix} prefix={prefix} readablePrefixes={prefixes} />
      )}
    </>
  );
}

function Streams(props: {
  readonly prefix: string | undefined;
  readonly readablePrefixes: readonly string[];
}) {
  const pages = usePages<string>('streams', props.prefix);
  const query = { prefix: props.prefix, start: pages.start, limit: pageSize };
  const page = useResource(routeRequest('GET /v1/streams', { query }));
  const empty = (
    <Empty title="No streams">
      Append to one with <code>POST /put_all?stream=NAME</code>.
    </Empty>
  );
  return (
    <Panel title="Streams">
      <PrefixFilter label="Stream prefix" path="/journal/streams" {...props} />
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
