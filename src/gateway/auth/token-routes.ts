import { RequestProblem } from '../../api/core/problem.ts';
import { accessGroup } from '../../api/routes/access.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { formatGrant } from '../../machines/auth/grant.ts';
import { fetchTokens, formatTime } from '../../requests/auth/token-list.ts';
import { createToken, parseToken } from '../../security/token.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';

/** Routes to list, create and revoke tokens, and to inspect the caller's own. */
export const tokenRoutes: readonly Route[] = [
  route(accessGroup, 'GET /v1/auth/tokens', async (ctx, { client }, { query, deadlineMs }) => {
    const { tokens, view } = await fetchTokens(client, query.user, deadlineMs);
    setReadHeaders(ctx, view);
    ctx.body = { tokens };
  }),

  // Creates a token. The route accepts no Idempotency-Key, because the secret is not stored and the
  // response cannot be replayed.
  route(
    accessGroup,
    'POST /v1/auth/tokens',
    async (ctx, context, { body: { user, label, ttlMs }, ...options }) => {
      const { token, id, hash } = createToken();
      const operation = { op: 'auth.createToken', id, hash, user, label, ttlMs } as const;
      const { answer, leader } = await runOperation(ctx, context, operation, options);
      ctx.status = 201;
      ctx.body = { token, id, user, expires_at: formatTime(answer.expiresAtMs), leader };
    },
  ),

  route(
    accessGroup,
    'DELETE /v1/auth/tokens/{id}',
    async (ctx, context, { params: { id }, ...options }) => {
      // A schema error would quote the value, which may be a whole token passed by mistake.
      if (!/^[0-9a-f]{16}$/.test(id)) {
        const detail = 'the id in the path is not a token ID, expected 16 hexadecimal digits';
        throw new RequestProblem('badParameter', detail, 'GET /v1/auth/tokens lists the IDs.');
      }
      const { leader } = await runOperation(ctx, context, { op: 'auth.revokeToken', id }, options);
      ctx.body = { id, revoked: true, leader };
    },
  ),

  route(
    accessGroup,
    'GET /v1/auth/whoami',
    async (ctx, { client, ownToken }, { query, deadlineMs }) => {
      const id = parseToken(client.token ?? ownToken ?? '')?.id;
      if (id === undefined) {
        throw new ClusterError('unauthenticated', 'the request has no token, or security is off');
      }
      const { answer, view } = await client.query('auth.whoami', { id }, query, deadlineMs);
      if (answer.found === undefined) {
        throw new ClusterError('unauthenticated', `token ${id} has been revoked`);
      }
      const { user, roles, grants, expiresAtMs } = answer.found;
      setReadHeaders(ctx, view);
      ctx.body = {
        id,
        user,
        roles,
        grants: grants.map(formatGrant),
        expires_at: formatTime(expiresAtMs),
      };
    },
  ),
];
