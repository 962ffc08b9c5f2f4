import { type ResponseBody, routeRequest } from '../../../api/calls/route-request.ts';
import { ApiError } from '../../api/http.ts';
import { useResource } from '../../api/use-resource.ts';
import { formatDuration, formatExactDuration, pluralize } from '../../model/format.ts';
import { formatKey } from '../../model/keys.ts';
import { linkTo, navigate, useLocation } from '../../state/location.ts';
import { useAccess } from '../../state/session.ts';
import { Action } from '../../ui/action.tsx';
import { Panel } from '../../ui/layout.tsx';
import { Empty, Forbidden, Loaded } from '../../ui/states.tsx';
import { type Column, Pager, pageSize, Table, usePages } from '../../ui/table.tsx';
import { Name } from '../../ui/text.tsx';

type Lease = ResponseBody<'GET /v1/leases'>['leases'][number];

type LeaseDetails = ResponseBody<'GET /v1/leases/{id}'>;

export const LeaseLink = ({ lease }: { readonly lease: number }) => (
  <a href={linkTo('/data/leases', { lease })}>{lease}</a>
);

const columns: Column<Lease>[] = [
  { title: 'Lease', cell: LeaseLink },
  { title: 'Kind', cell: lease => (lease.private ? 'TTL of one item' : 'Shared') },
  { title: 'TTL', kind: 'number', cell: lease => formatExactDuration(lease.ttl_ms) },
  { title: 'Remaining', kind: 'number', cell: lease => formatDuration(lease.remaining_ms) },
];

export function LeasesPage() {
  const selected = useLocation().param('lease');
  const canList = useAccess().can('keys:read');
  if (!canList && selected === undefined) return <Forbidden permission="keys:read" />;
  return (
    <div class={selected === undefined ? 'stack' : 'columns has-selection'}>
      {canList && <LeaseList selected={selected} />}
      {selected !== undefined && <LeasePanel key={selected} id={selected} />}
    </div>
  );
}

function LeaseList({ selected }: { readonly selected: string | undefined }) {
  const pages = usePages<number>('leases');
  const page = useResource(
    routeRequest('GET /v1/leases', { query: { start: pages.start, limit: pageSize } }),
  );
  return (
    <Panel title="Leases" note={page.data && pluralize(page.data.count, 'lease')}>
      <Loaded resource={page}>
        {({ leases }) => (
          <Table
            label="Leases"
            columns={columns}
            rows={leases}
            getKey={({ lease }) => lease}
            isSelected={({ lease }) => `${lease}` === selected}
            empty={
              <Empty title="No leases">
                A lease deletes its keys and frees its locks when it expires.
              </Empty>
            }
          />
        )}
      </Loaded>
      <Pager pages={pages} next={page.data?.next} />
    </Panel>
  );
}

type Attachment = {
  readonly kind: string;
  readonly name: string;
  readonly href: string | undefined;
};

const attachmentColumns: Column<Attachment>[] = [
  { title: 'Attached', kind: 'text', cell: ({ name, href }) => <Name text={name} href={href} /> },
  { title: 'Kind', cell: ({ kind }) => kind },
];

const listAttachments = ({ keys, locks }: LeaseDetails): Attachment[] => [
  ...locks.map(lock => ({ kind: 'Lock', name: lock, href: linkTo('/data/locks', { lock }) })),
  ...keys.map(item => ({
    kind: 'Key',
    name: formatKey(item),
    href: item.key && linkTo('/data', { key: item.key }),
  })),
];

function LeasePanel({ id }: { readonly id: string }) {
  const pages = usePages<string>('lease', id);
  const params = { id };
  const lease = useResource(
    routeRequest('GET /v1/leases/{id}', {
      params,
      query: { cursor: pages.start, limit: pageSize },
    }),
  );
  const writablePrefix = useAccess().prefixes('keys:write')[0] ?? '';
  const revoke = lease.data && (
    <Action
      label="Revoke"
      isDestructive
      needs={['keys:write', writablePrefix]}
      dialog={{
        title: `Revoke lease ${id}?`,
        body: 'Its keys are deleted and its locks are released.',
      }}
      run={async ({ write }) => {
        const { revoked } = await write('DELETE /v1/leases/{id}', { params });
        if (!revoked) throw new ApiError('leaseNotFound', 'the lease had already ended');
        navigate('/data/leases');
      }}
      done="The lease was revoked."
    />
  );
  return (
    <Panel
      title={`Lease ${id}`}
      note={lease.data && `Expires in ${formatDuration(lease.data.remaining_ms)} unless renewed`}
      actions={revoke}
    >
      <Loaded resource={lease}>
        {details => (
          <Table
            label="Attached keys and locks"
            columns={attachmentColumns}
            rows={listAttachments(details)}
            getKey={({ kind, name }) => kind + name}
            empty={<Empty title="Nothing is attached" />}
          />
        )}
      </Loaded>
      <Pager pages={pages} next={lease.data?.cursor} />
    </Panel>
  );
}
