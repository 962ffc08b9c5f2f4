import { type ResponseBody, routeRequest } from '../../api/calls/route-request.ts';
import { useResource } from '../api/use-resource.ts';
import { pluralize } from '../model/format.ts';
import { currentSignIn, useAccess } from '../state/session.ts';
import { useStore } from '../state/store.ts';
import { Panel } from '../ui/layout.tsx';
import { Empty, Forbidden, Loaded } from '../ui/states.tsx';
import { type Column, PagedTable } from '../ui/table.tsx';
import { Name } from '../ui/text.tsx';
import { Badge, Time } from '../ui/values.tsx';

type Token = ResponseBody<'GET /v1/auth/tokens'>['tokens'][number];

/** The route returns all tokens at once, and they change rarely. */
const refreshIntervalMs = 10_000;

function Status({ revoked_at: revokedAt, expires_at: expiresAt }: Token) {
  if (revokedAt !== null) return <Badge tone="neutral">revoked</Badge>;
  const isExpired = expiresAt !== null && Date.parse(expiresAt) <= Date.now();
  return isExpired ? <Badge tone="warn">expired</Badge> : <Badge tone="good">valid</Badge>;
}

const columns: Column<Token>[] = [
  { title: 'Token', cell: ({ id }) => <Name text={id} /> },
  { title: 'User', cell: ({ user }) => <Name text={user} /> },
  { title: 'Label', cell: ({ label }) => <Name text={label} /> },
  { title: 'Status', cell: Status },
  { title: 'Created', cell: row => <Time at={row.created_at} /> },
  { title: 'Expires', cell: row => <Time at={row.expires_at} /> },
  { title: 'Last used', cell: row => <Time at={row.last_used_at} /> },
];

export function TokensPage() {
  const isSignedIn = useStore(currentSignIn) !== undefined;
  const isAdmin = useAccess().can('cluster:admin');
  return isSignedIn && isAdmin ? <TokenList /> : <Forbidden permission="cluster:admin" />;
}

function TokenList() {
  const list = useResource(routeRequest('GET /v1/auth/tokens', {}), {
    intervalMs: refreshIntervalMs,
  });
  return (
    <Panel title="Tokens" note={list.data && pluralize(list.data.tokens.length, 'token')}>
      <Loaded resource={list}>
        {({ tokens }) => (
          <PagedTable
            label="Tokens"
            columns={columns}
            rows={tokens}
            getKey={({ id }) => id}
            empty={<Empty title="No tokens">Create one with the command line.</Empty>}
          />
        )}
      </Loaded>
    </Panel>
  );
}
