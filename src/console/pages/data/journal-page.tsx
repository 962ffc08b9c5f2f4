import { useState } from 'preact/hooks';
import { type ResponseBody, routeRequest } from '../../../api/calls/route-request.ts';
import { parseJson } from '../../api/http.ts';
import type { FeedEvent } from '../../api/use-feed.ts';
import { useResource } from '../../api/use-resource.ts';
import { truncate } from '../../model/format.ts';
import { linkTo, navigate, useLocation } from '../../state/location.ts';
import { useAccess } from '../../state/session.ts';
import { FeedPanel } from '../../ui/feed-panel.tsx';
import { Lookup } from '../../ui/forms.tsx';
import { Panel } from '../../ui/layout.tsx';
import { Empty, Forbidden, Loaded } from '../../ui/states.tsx';
import { type Column, Pager, pageSize, Table, usePages } from '../../ui/table.tsx';

type Entry = ResponseBody<'GET /v1/entries'>['entries'][number];

const entryLengthMax = 2000;
/** A page beyond the end has no entries, but reports the journal's bounds. */
const boundsRequest = routeRequest('GET /v1/entries', {
  query: { from: Number.MAX_SAFE_INTEGER, limit: 1 },
});

const EntryText = ({ data }: Entry) => (
  <bdi class="name">{truncate(JSON.stringify(data), entryLengthMax)}</bdi>
);

const BrowseForm = ({ from }: { readonly from?: string }) => (
  <Lookup
    label="Sequence number"
    button="Browse"
    value={from}
    onSubmit={value => navigate('/data/journal', { from: value ?? 1 })}
  />
);

export function JournalPage() {
  const from = useLocation().param('from');
  if (!useAccess().can('journal:read')) return <Forbidden permission="journal:read" />;
  return from === undefined ? <Tail /> : <EntryList key={from} from={from} />;
}

function renderEntry({ data }: FeedEvent) {
  const entry = parseJson<Entry>(data);
  return (
    <>
      <span class="muted">{entry.seq}</span>
      <EntryText {...entry} />
    </>
  );
}

function Tail() {
  const [start, setStart] = useState<number>();
  const bounds = useResource(start === undefined ? boundsRequest : undefined);
  if (bounds.data !== undefined)
    setStart(Math.max(1, bounds.data.first_kept, bounds.data.last - pageSize + 1));
  return (
    <FeedPanel
      title="Latest entries"
      note="Entries appear as they commit."
      request={
        start === undefined
          ? undefined
          : routeRequest('GET /v1/entries/tail', { query: { from: start } })
      }
      renderEvent={renderEntry}
      actions={<BrowseForm />}
      empty={
        start === undefined ? (
          <Loaded resource={bounds}>{() => null}</Loaded>
        ) : (
          <Empty title="No entries yet">
            Append some with <code>POST /put_all</code> or <code>client.log.append</code>.
          </Empty>
        )
      }
    />
  );
}

const columns: Column<Entry>[] = [
  { title: 'Sequence', kind: 'number', cell: ({ seq }) => seq },
  { title: 'Term', kind: 'number', isOptional: true, cell: ({ term }) => term },
  { title: 'Entry', kind: 'text', cell: EntryText },
];

function EntryList({ from }: { readonly from: string }) {
  const pages = usePages<number>();
  const page = useResource(
    routeRequest('GET /v1/entries', { query: { from: pages.start ?? from, limit: pageSize } }),
  );
  const actions = (
    <>
      <BrowseForm from={from} />
      <a class="button" href={linkTo('/data/journal')}>
        Follow
      </a>
    </>
  );
  return (
    <Panel title="Entries" note={page.data && `The latest is ${page.data.last}.`} actions={actions}>
      <Loaded resource={page}>
        {({ entries }) => (
          <Table
            label="Entries"
            columns={columns}
            rows={entries}
            getKey={({ seq }) => seq}
            empty={<Empty title="No entries from this number on" />}
          />
        )}
      </Loaded>
      <Pager pages={pages} next={page.data?.next} />
    </Panel>
  );
}
