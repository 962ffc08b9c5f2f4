import { useState } from 'preact/hooks';
import { type RouteQuery, routeRequest } from '../../../api/calls/route-request.ts';
import { get } from '../../api/http.ts';
import { useResource } from '../../api/use-resource.ts';
import { formatCount, formatDuration, truncate } from '../../model/format.ts';
import { formatValue, type KeyItem, type KeyPage } from '../../model/keys.ts';
import { linkTo } from '../../state/location.ts';
import { Icon } from '../../ui/icon.tsx';
import { Facts, Panel } from '../../ui/layout.tsx';
import { Empty, Loaded } from '../../ui/states.tsx';
import { Pager, usePages } from '../../ui/table.tsx';
import { Code, Name } from '../../ui/text.tsx';
import { DeleteKeyAction, EditKeyAction } from './key-actions.tsx';

const historyPageSize = 5;
const previewLengthMax = 80;

/** The first key with a prefix is the prefix itself, if that key exists. */
const requestKey = (name: string, query?: RouteQuery<'GET /v1/kv'>) =>
  routeRequest('GET /v1/kv', { query: { prefix: name, limit: 1, ...query } });

export function KeyDetails({ name, prefix }: { readonly name: string; readonly prefix: string }) {
  const [known, setKnown] = useState<KeyItem>();
  // A value can be large, so poll the metadata and load the value only when it has changed.
  const load = async () => {
    const { keys, oldest_revision: oldestRevision } = await get(
      requestKey(name, { keys_only: true }),
    );
    const [latest] = keys;
    if (latest?.key !== name) return { item: undefined, oldestRevision };
    const isKnown = latest.mod_revision === known?.mod_revision;
    const item = isKnown
      ? { ...known, ...latest }
      : (await get(requestKey(name))).keys.find(({ key }) => key === name);
    setKnown(item);
    return { item, oldestRevision };
  };
  const resource = useResource(requestKey(name), { load, intervalMs: 1000 });
  const item = resource.data?.item;
  const actions = (
    <>
      {item !== undefined && <EditKeyAction name={name} item={item} />}
      {item !== undefined && <DeleteKeyAction name={name} item={item} />}
      <a class="button quiet" href={linkTo('/data', { prefix })} aria-label="Close the key">
        <Icon name="close" />
      </a>
    </>
  );
  return (
    <Panel title={<Name text={name} />} actions={actions}>
      <Loaded resource={resource}>
        {({ oldestRevision }) =>
          item === undefined ? (
            <Empty title="This key does not exist" />
          ) : (
            <>
              <KeyFacts item={item} />
              <Code label="Current value" text={formatValue(item)} />
              {item.version > 1 && (
                <History
                  key={item.create_revision}
                  name={name}
                  item={item}
                  oldestRevision={oldestRevision}
                />
              )}
            </>
          )
        }
      </Loaded>
    </Panel>
  );
}

const KeyFacts = ({ item }: { readonly item: KeyItem }) => (
  <Facts
    items={{
      Version: formatCount(item.version),
      Revision: formatCount(item.mod_revision),
      'Created at revision': formatCount(item.create_revision),
      Type: item.type || undefined,
      Lease: item.lease && <a href={linkTo('/data/leases', { lease: item.lease })}>{item.lease}</a>,
      'Expires in': item.ttl_ms === undefined ? undefined : formatDuration(item.ttl_ms),
    }}
  />
);

type HistoryPage = {
  readonly versions: readonly KeyItem[];
  /** The revision at which to read the next older version. */
  readonly next: number | undefined;
};

/** Reads versions newest first, each at the revision before its successor was written. */
async function readHistory(
  name: string,
  from: number,
  oldestRevision: number,
): Promise<HistoryPage> {
  const versions: KeyItem[] = [];
  let next: number | undefined = from;
  while (next !== undefined && next >= oldestRevision && versions.length < historyPageSize) {
    const { keys }: KeyPage = await get(requestKey(name, { revision: next }));
    const item = keys.find(({ key }) => key === name);
    if (item !== undefined) versions.push(item);
    next = item === undefined || item.version === 1 ? undefined : item.mod_revision - 1;
  }
  return { versions, next };
}

function History(props: {
  readonly name: string;
  readonly item: KeyItem;
  readonly oldestRevision: number;
}) {
  const { name, item, oldestRevision } = props;
  const pages = usePages<number>('versions', name, item.create_revision);
  const from = pages.start ?? item.mod_revision - 1;
  const [last, setLast] = useState<HistoryPage>();
  const load = async (): Promise<HistoryPage> => {
    const page = await readHistory(name, from, oldestRevision);
    setLast(page);
    return page;
  };
  const resource = useResource(requestKey(name, { revision: from }), {
    load,
    intervalMs: Number.POSITIVE_INFINITY,
  });
  // Keep the previous versions on screen while loading, or a busy key would flicker.
  const page = resource.data ?? last;
  const isCompacted = page?.next !== undefined && page.next < oldestRevision;
  return (
    <div class="history">
      <h3>Earlier versions</h3>
      <Loaded resource={{ ...resource, data: page }}>
        {({ versions }) =>
          versions.map(version => (
            <details key={version.mod_revision}>
              <summary>
                <span>Version {formatCount(version.version)}</span>
                <span class="muted">revision {formatCount(version.mod_revision)}</span>
                <Name text={truncate(formatValue(version), previewLengthMax)} />
              </summary>
              <Code label={`Value of version ${version.version}`} text={formatValue(version)} />
            </details>
          ))
        }
      </Loaded>
      {isCompacted && <p class="panel-note">Older versions have been compacted.</p>}
      <Pager pages={pages} next={isCompacted ? null : page?.next} />
    </div>
  );
}
