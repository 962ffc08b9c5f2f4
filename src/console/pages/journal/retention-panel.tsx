import { type ResponseBody, routeRequest } from '../../../api/calls/route-request.ts';
import { useResource } from '../../api/use-resource.ts';
import { formatBytes, formatExactBytes, formatExactDuration } from '../../model/format.ts';
import { Panel } from '../../ui/layout.tsx';
import { Empty, Loaded } from '../../ui/states.tsx';
import { type Column, Table } from '../../ui/table.tsx';
import { Name } from '../../ui/text.tsx';
import { Time } from '../../ui/values.tsx';

type Group = Partial<ResponseBody<'GET /v1/retention'>['rules'][number]>;

const groupColumns: Column<Group>[] = [
  {
    title: 'Prefix',
    kind: 'text',
    cell: ({ prefix }) => (prefix === undefined ? 'Without a rule' : <Name text={prefix} />),
  },
  { title: 'Size', kind: 'number', cell: ({ size_bytes: bytes }) => formatBytes(bytes) },
  { title: 'Oldest entry', cell: ({ oldest }) => <Time at={oldest?.time ?? null} /> },
  {
    title: 'Age limit',
    kind: 'number',
    cell: ({ max_age_ms: ageMs }) => formatExactDuration(ageMs),
  },
  {
    title: 'Size limit',
    kind: 'number',
    cell: ({ max_bytes: bytes }) => formatExactBytes(bytes),
  },
];

export function RetentionPanel() {
  const list = useResource(routeRequest('GET /v1/retention', {}));
  const { max_bytes: maxBytes, measuring } = list.data ?? {};
  const limitNote = maxBytes
    ? `The whole journal is limited to ${formatExactBytes(maxBytes)}.`
    : '';
  return (
    <Panel title="Retention" note={measuring ? 'The leader is still measuring.' : limitNote}>
      <Loaded resource={list}>
        {({ rules, rest }) => (
          <Table
            label="Retention"
            columns={groupColumns}
            rows={[...rules, rest] as Group[]}
            getKey={({ prefix = '' }) => prefix}
            empty={<Empty title="No rules">Entries stay until a limit drops them.</Empty>}
          />
        )}
      </Loaded>
    </Panel>
  );
}
