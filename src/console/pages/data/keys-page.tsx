import { type RouteQuery, routeRequest } from '../../../api/calls/route-request.ts';
import type { FeedEvent } from '../../api/use-feed.ts';
import { useResource } from '../../api/use-resource.ts';
import { formatCount, pluralize } from '../../model/format.ts';
import {
  formatKey,
  formatValue,
  getPrefixEnd,
  type KeyItem,
  type KeyPage,
} from '../../model/keys.ts';
import { linkTo, useLocation } from '../../state/location.ts';
import { useAccess } from '../../state/session.ts';
import { FeedPanel } from '../../ui/feed-panel.tsx';
import { PrefixFilter } from '../../ui/forms.tsx';
import { Panel } from '../../ui/layout.tsx';
import { Empty, Forbidden, Loaded } from '../../ui/states.tsx';
import { type Column, Pager, pageSize, Table, usePages } from '../../ui/table.tsx';
import { Name } from '../../ui/text.tsx';
import { StateBadge } from '../../ui/values.tsx';
import { CreateKeyAction } from './key-actions.tsx';
import { KeyDetails } from './key-details.tsx';

const previewLengthMax = 200;

export function KeysPage() {
  const access = useAccess();
  const { param } = useLocation();
  const readablePrefixes = access.prefixes('keys:read');
  if (readablePrefixes.length === 0) return <Forbidden permission="keys:read" />;
  const prefix = param('prefix') ?? readablePrefixes[0] ?? '';
  const selected = param('key');
  return (
    <div class={selected === undefined ? 'columns' : 'columns has-selection'}>
      <KeyList
        key={prefix}
        prefix={prefix}
        selected={selected}
        readablePrefixes={readablePrefixes}
      />
      <div class="stack">
        {selected !== undefined && <KeyDetails key={selected} name={selected} prefix={prefix} />}
        <FeedPanel
          title="Changes"
          note={
            prefix === '' ? (
              'To all keys'
            ) : (
              <>
                To keys under <Name text={prefix} />
              </>
            )
          }
          request={
            access.can('keys:read', prefix)
              ? routeRequest('GET /v1/watch', { query: { prefix: prefix || undefined } })
              : undefined
          }
          renderEvent={renderChange}
          empty={<Empty title="No changes yet">Puts and deletes appear here as they commit.</Empty>}
        />
      </div>
    </div>
  );
}

function renderChange({ name, data }: FeedEvent) {
  const change: KeyItem & { readonly revision: number } = JSON.parse(data);
  return (
    <>
      <span class="muted">{change.revision}</span>
      <StateBadge state={name} />
      <span>
        <Name text={formatKey(change)} />{' '}
        {name === 'put' && (
          <span class="muted">
            <Name text={formatValue(change)} lengthMax={previewLengthMax} />
          </span>
        )}
      </span>
    </>
  );
}

type ListProps = {
  readonly prefix: string;
  readonly selected: string | undefined;
  readonly readablePrefixes: readonly string[];
};

function KeyList({ prefix, selected, readablePrefixes }: ListProps) {
  const pages = usePages<RouteQuery<'GET /v1/kv'>>('keys', prefix);
  const range = pages.start ?? { prefix: prefix || undefined };
  const request = routeRequest('GET /v1/kv', {
    query: { ...range, limit: pageSize, keys_only: true },
  });
  const page = useResource(request);
  const count = pages.number === 1 ? page.data?.count : undefined;
  const columns: Column<KeyItem>[] = [
    {
      title: 'Key',
      kind: 'text',
      cell: item => (
        <Name
          text={formatKey(item)}
          href={item.key && linkTo('/data', { prefix, key: item.key })}
        />
      ),
    },
    { title: 'Version', kind: 'number', cell: ({ version }) => formatCount(version) },
    {
      title: 'Revision',
      kind: 'number',
      cell: item => formatCount(item.mod_revision),
    },
  ];
  return (
    <Panel
      title="Keys"
      note={count === undefined ? 'In byte order' : pluralize(count, 'key')}
      actions={<CreateKeyAction prefix={prefix} />}
    >
      <PrefixFilter
        label="Key prefix"
        path="/data"
        prefix={prefix}
        readablePrefixes={readablePrefixes}
      />
      <Loaded resource={page}>
        {({ keys }) => (
          <Table
            label="Keys"
            columns={columns}
            rows={keys}
            getKey={formatKey}
            isSelected={({ key }) => key !== undefined && key === selected}
            empty={
              <Empty title={prefix === '' ? 'No keys' : 'No keys with this prefix'}>
                Choose New key to store one.
              </Empty>
            }
          />
        )}
      </Loaded>
      <Pager pages={pages} next={page.data && getNextRange(page.data, prefix)} />
    </Panel>
  );
}

/**
 * A cursor would pin the next page to this page's revision, so it would not update. It is needed
 * only after a key that is not text, which a URL cannot name.
 */
function getNextRange({ keys, cursor }: KeyPage, prefix: string): RouteQuery<'GET /v1/kv'> | null {
  if (cursor === null) return null;
  const lastKey = keys.at(-1)?.key;
  if (lastKey === undefined) return { prefix: prefix || undefined, cursor };
  return { start: `${lastKey}\0`, end: getPrefixEnd(prefix) };
}
