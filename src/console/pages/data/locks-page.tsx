import {
  type ResponseBody,
  type RouteRequest,
  routeRequest,
} from '../../../api/calls/route-request.ts';
import { ApiError, toApiError } from '../../api/http.ts';
import { useResource } from '../../api/use-resource.ts';
import { formatDuration, pluralize } from '../../model/format.ts';
import { linkTo, navigate, useLocation } from '../../state/location.ts';
import { useAccess } from '../../state/session.ts';
import { Action } from '../../ui/action.tsx';
import { Lookup } from '../../ui/forms.tsx';
import { Facts, Panel } from '../../ui/layout.tsx';
import { Empty, Forbidden, Loaded } from '../../ui/states.tsx';
import { type Column, PagedTable, Pager, pageSize, Table, usePages } from '../../ui/table.tsx';
import { Name } from '../../ui/text.tsx';
import { Count } from '../../ui/values.tsx';
import { LeaseLink } from './leases-page.tsx';

type Lock = ResponseBody<'GET /v1/locks'>['locks'][number];
type Holder = Pick<Lock, 'holder' | 'lease' | 'remaining_ms'>;
type LockDetails =
  { readonly held: false } | (Lock & { readonly held: true; readonly waiters: readonly Holder[] });

/** The most that the API lists. */
const waitersMax = 1000;

const remainingColumn: Column<Holder> = {
  title: 'Expires in',
  kind: 'number',
  cell: holder => formatDuration(holder.remaining_ms),
};

const columns: Column<Lock>[] = [
  {
    title: 'Lock',
    kind: 'text',
    cell: ({ lock }) => <Name text={lock} href={linkTo('/data/locks', { lock })} />,
  },
  { title: 'Holder', kind: 'text', cell: ({ holder }) => <Name text={holder} /> },
  { title: 'Waiting', kind: 'number', cell: ({ waiting }) => <Count value={waiting} /> },
  remainingColumn,
];

const waiterColumns: Column<Holder>[] = [
  { title: 'Waiter', kind: 'text', cell: ({ holder }) => <Name text={holder} /> },
  { title: 'Lease', cell: LeaseLink },
  remainingColumn,
];

export function LocksPage() {
  const selected = useLocation().param('lock');
  const prefixes = useAccess().prefixes('locks:read');
  const pages = usePages<string>('locks');
  const canList = prefixes.includes('');
  const request = routeRequest('GET /v1/locks', { query: { start: pages.start, limit: pageSize } });
  const page = useResource(canList ? request : undefined);
  if (prefixes.length === 0) return <Forbidden permission="locks:read" />;
  const lookup = (
    <Lookup label="Lock name" button="Open" onSubmit={lock => navigate('/data/locks', { lock })} />
  );
  return (
    <div class={selected === undefined ? 'stack' : 'columns has-selection'}>
      <Panel
        title="Held locks"
        note={page.data && pluralize(page.data.count, 'lock')}
        actions={lookup}
      >
        {canList ? (
          <Loaded resource={page}>
            {({ locks }) => (
              <Table
                label="Locks"
                columns={columns}
                rows={locks}
                getKey={({ lock }) => lock}
                isSelected={({ lock }) => lock === selected}
                empty={
                  <Empty title="No lock is held">
                    Locks and elections appear here while they have a holder.
                  </Empty>
                }
              />
            )}
          </Loaded>
        ) : (
          <Empty title="Open a lock by name">
            Your token can read locks that start with {prefixes.join(' or ')}
          </Empty>
        )}
        <Pager pages={pages} next={page.data?.next} />
      </Panel>
      {selected !== undefined && <LockPanel key={selected} name={selected} />}
    </div>
  );
}

/** The API's advice is meant for the holder. */
function explainStaleToken(error: unknown): never {
  if (toApiError(error).code !== 'staleToken') throw error;
  const hint = 'Close this dialog to see its current holder.';
  throw new ApiError(
    'conflict',
    'this holder no longer has the lock, so nothing was released',
    hint,
  );
}

function LockPanel({ name }: { readonly name: string }) {
  const params = { name };
  const request = routeRequest('GET /v1/locks/{name}', { params, query: { limit: waitersMax } });
  const resource = useResource(request as RouteRequest<LockDetails>);
  const { data } = resource;
  const release = data?.held && (
    <Action
      label="Release"
      isDestructive
      needs={['locks:write', name]}
      dialog={{
        title: 'Release this lock?',
        body: (
          <p>
            <Name text={data.holder} /> may still be working. Its fencing token becomes invalid, and
            the next waiter gets the lock.
          </p>
        ),
      }}
      run={({ write }) =>
        write('POST /v1/locks/{name}/release', { params, body: { token: data.token } }).catch(
          explainStaleToken,
        )
      }
      done="The lock was released."
    />
  );
  return (
    <Panel title={<Name text={name} />} actions={release}>
      <Loaded resource={resource}>
        {lock =>
          lock.held ? (
            <>
              <Facts
                items={{
                  Holder: <Name text={lock.holder} />,
                  'Fencing token': lock.token,
                  Lease: <LeaseLink lease={lock.lease} />,
                  'Expires in': formatDuration(lock.remaining_ms),
                  Waiting:
                    lock.waiting > waitersMax
                      ? `${lock.waiting}; the first ${waitersMax} are listed`
                      : lock.waiting,
                }}
              />
              <PagedTable
                label="Waiters"
                columns={waiterColumns}
                rows={lock.waiters}
                getKey={({ holder, lease }) => `${lease} ${holder}`}
              />
            </>
          ) : (
            <Empty title="This lock is free" />
          )
        }
      </Loaded>
    </Panel>
  );
}
