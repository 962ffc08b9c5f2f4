import { useState } from 'preact/hooks';
import {
  type ResponseBody,
  type RouteQuery,
  routeRequest,
} from '../../../api/calls/route-request.ts';
import { getWithText, toApiError } from '../../api/http.ts';
import type { FeedEvent } from '../../api/use-feed.ts';
import { useResource } from '../../api/use-resource.ts';
import { parseKeepingText } from '../../model/json-text.ts';
import { linkTo, useLocation } from '../../state/location.ts';
import { useAccess } from '../../state/session.ts';
import { FeedPanel, lineLengthMax } from '../../ui/feed-panel.tsx';
import { Panel } from '../../ui/layout.tsx';
import { Empty, Forbidden, Loaded } from '../../ui/states.tsx';
import { type Column, Pager, pageSize, Table, usePages } from '../../ui/table.tsx';
import { Name } from '../../ui/text.tsx';
import { type EntryFilter, FilterForm, readFilter, StreamLink } from './journal-filter.tsx';

type EntryPage = ResponseBody<'GET /v1/entries'>;
/** `data` is the stored text. */
type Entry = Omit<EntryPage['entries'][number], 'data'> & { readonly data: string };
type TextPage = Omit<EntryPage, 'entries'> & { readonly entries: readonly Entry[] };
type EntryQuery = RouteQuery<'GET /v1/entries'>;

const EntryText = ({ data }: Entry) => <Name text={data} lengthMax={lineLengthMax} />;

const EntryTime = ({ time }: Entry) => (
  <time dateTime={time} title={time}>
    {new Date(time).toLocaleString()}
  </time>
);

const describeTruncation = (stream: string | undefined): string =>
  `Incomplete: retention or a trim has deleted the first entries of ${stream === undefined ? 'some of these streams' : 'this stream'}, or others were declared lost.`;

export function JournalPage() {
  const [readablePrefix] = useAccess().prefixes('journal:read');
  const filter = readFilter(useLocation().param, readablePrefix);
  // A new key makes the tail look up the latest entries again.
  const [tailKey, setTailKey] = useState(0);
  if (readablePrefix === undefined) return <Forbidden permission="journal:read" />;
  const { from, since, until, order } = filter;
  return (
    <div class="stack" key={JSON.stringify(filter)}>
      <FilterForm filter={filter} />
      {(from ?? since ?? until ?? order) === undefined ? (
        <Tail key={tailKey} filter={filter} onRestart={() => setTailKey(key => key + 1)} />
      ) : (
        <EntryList filter={filter} />
      )}
    </div>
  );
}

function renderEntry({ data }: FeedEvent) {
  const entry = parseKeepingText<Entry>(data, { depth: 1, names: ['data'] });
  return (
    <>
      <span class="muted">{entry.seq}</span>
      <span class="muted">
        <EntryTime {...entry} />
      </span>
      <StreamLink stream={entry.stream} />
      <EntryText {...entry} />
    </>
  );
}

type TailStart = { readonly from: number; readonly isEmpty: boolean; readonly truncated: boolean };

type TailProps = { readonly filter: EntryFilter; readonly onRestart: () => void };

function Tail({ filter: { stream, prefix }, onRestart }: TailProps) {
  const [start, setStart] = useState<TailStart>();
  const query = {
    stream,
    prefix,
    from: Number.MAX_SAFE_INTEGER,
    limit: pageSize,
    order: 'descend',
    allowTruncated: true,
  } as const;
  const latest = useResource(
    start === undefined ? routeRequest('GET /v1/entries', { query }) : undefined,
  );
  if (latest.data !== undefined) {
    const { entries, last, truncated = false } = latest.data;
    setStart({ from: entries.at(-1)?.seq ?? last + 1, isEmpty: entries.length === 0, truncated });
  }
  return (
    <FeedPanel
      title="Latest entries"
      note={
        start?.truncated
          ? describeTruncation(stream)
          : 'Entries appear as they commit, and stay here if they are removed later.'
      }
      request={
        start === undefined
          ? undefined
          : routeRequest('GET /v1/entries/tail', {
              query: { from: start.from, stream, prefix, allowTruncated: true },
            })
      }
      onRestart={onRestart}
      renderEvent={renderEntry}
      actions={
        <a class="button" href={linkTo('/journal', { stream, prefix, order: 'descend' })}>
          Older entries
        </a>
      }
      empty={
        start?.isEmpty ? (
          <Empty title="No entries yet">
            Append some with <code>POST /put_all</code> or <code>client.log.append</code>.
          </Empty>
        ) : (
          <Loaded resource={latest}>{() => null}</Loaded>
        )
      }
    />
  );
}

const columns: Column<Entry>[] = [
  { title: 'Sequence', kind: 'number', cell: ({ seq }) => seq },
  { title: 'Time', cell: EntryTime },
  { title: 'Stream', kind: 'text', cell: StreamLink },
  { title: 'Entry', kind: 'text', cell: entry => <EntryText {...entry} /> },
];

const readPage = (query: EntryQuery): Promise<TextPage> =>
  getWithText(routeRequest('GET /v1/entries', { query }), { depth: 3, names: ['data'] });

/** Reads the entries that remain, and says which of those that the query asks for are gone. */
async function readRemaining(query: EntryQuery): Promise<TextPage & { readonly loss?: string }> {
  try {
    const page = await readPage({
      ...query,
      allowTruncated: query.order === 'descend' || query.from === undefined,
    });
    const isRemoved = query.order === 'descend' && Number(query.from) < page.first_kept;
    return isRemoved ? { ...page, loss: describeLoss(Number(query.from), page) } : page;
  } catch (error) {
    if (toApiError(error).code !== 'forgotten') throw error;
    const page = await readPage({ ...query, allowTruncated: true });
    return { ...page, loss: describeLoss(Number(query.from), page) };
  }
}

const describeLoss = (from: number, { first_kept: firstKept }: TextPage): string =>
  from < firstKept
    ? `Entry ${from} has been removed. The journal starts at ${firstKept}.`
    : `Some entries that this list would show from ${from} on have been removed.`;

function EntryList({ filter }: { readonly filter: EntryFilter }) {
  const pages = usePages<EntryQuery>('entries', filter);
  const query = { ...filter, ...pages.start, limit: pageSize };
  const page = useResource(routeRequest('GET /v1/entries', { query }), {
    load: () => readRemaining(query),
  });
  const { next, history, as_of: asOf, loss } = page.data ?? {};
  const { stream, prefix } = filter;
  const follow = (
    <a class="button" href={linkTo('/journal', { stream, prefix })}>
      Follow
    </a>
  );
  return (
    <Panel
      title="Entries"
      note={
        page.data?.truncated
          ? describeTruncation(stream)
          : page.data && `The journal ends at ${page.data.last}.`
      }
      actions={follow}
    >
      {loss !== undefined && (
        <p class="notice warn" role="status">
          {loss}
        </p>
      )}
      <Loaded resource={page}>
        {({ entries }) => (
          <Table
            label="Entries"
            columns={columns}
            rows={entries}
            getKey={({ seq }) => seq}
            empty={<Empty title="No entries match" />}
          />
        )}
      </Loaded>
      <Pager pages={pages} next={next ? { from: next, history, asOf } : null} />
    </Panel>
  );
}
