import { z } from 'zod';
import { fetchTokens, formatTime } from '../../api/auth/token-list.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import { millisecondsSchema } from '../../api/jobs/job-fields.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { leaseReadOptions } from '../../common/read-options.ts';
import { formatGrant } from '../../machines/auth/grant.ts';
import { authLimits } from '../../machines/auth/state.ts';
import { createToken, parseToken } from '../../security/token.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { runOperation } from '../http/transact.ts';
import { authNameSchema } from './fields.ts';

const tokensPath = '/v1/auth/tokens';

const listTokensRoute = route({
  method: 'get',
  path: tokensPath,
  permission: 'cluster:admin',
  query: z.strictObject({ user: authNameSchema.optional() }),
  async handle(ctx, { client }, { query, deadlineMs }) {
    const { tokens, view } = await fetchTokens(client, query.user, deadlineMs);
    setReadHeaders(ctx, view);
    ctx.body = { tokens };
  },
});

const newTokenSchema = z.strictObject({
  user: authNameSchema,
  label: z
    .string()
    .refine(label => label.isWellFormed() && Buffer.byteLength(label) <= authLimits.labelBytes, {
      error: `expected at most ${authLimits.labelBytes} bytes of text`,
    })
    .default(''),
  ttlMs: millisecondsSchema(1, authLimits.tokenTtlMs).optional(),
});

/**
 * Creates a token. The route accepts no Idempotency-Key, because the secret is not stored and the
 * response cannot be replayed.
 */
const createTokenRoute = route({
  method: 'post',
  path: tokensPath,
  permission: 'cluster:admin',
  body: jsonBody(newTokenSchema, '{"user":"ada","label":"laptop"}'),
  retryHint: 'Create another token. If GET /v1/auth/tokens lists the lost one, revoke it.',
  async handle(ctx, context, { body: { user, label, ttlMs }, ...options }) {
    const { token, id, hash } = createToken();
    const operation = { op: 'auth.createToken', id, hash, user, label, ttlMs } as const;
    const { answer, leader } = await runOperation(ctx, context, operation, options);
    ctx.status = 201;
    ctx.set('Cache-Control', 'no-store');
    ctx.body = { token, id, user, expires_at: formatTime(answer.expiresAtMs), leader };
  },
});

const revokeTokenRoute = route({
  method: 'delete',
  path: `${tokensPath}/:id`,
  permission: 'cluster:admin',
  params: z.strictObject({ id: z.string() }),
  isWrite: true,
  retryHint: 'The request is safe to retry.',
  async handle(ctx, context, { params: { id }, ...options }) {
    // A schema error would quote the value, which may be a whole token passed by mistake.
    if (!/^[0-9a-f]{16}$/.test(id)) {
      const detail = 'the id in the path is not a token ID, expected 16 hexadecimal digits';
      throw new RequestProblem('badParameter', detail, 'GET /v1/auth/tokens lists the IDs.');
    }
    const { leader } = await runOperation(ctx, context, { op: 'auth.revokeToken', id }, options);
    ctx.body = { id, revoked: true, leader };
  },
});

const whoamiRoute = route({
  method: 'get',
  path: '/v1/auth/whoami',
  permission: 'authenticated',
  async handle(ctx, { client }, { deadlineMs }) {
    const id = parseToken(client.token ?? '')?.id;
    if (id === undefined) {
      throw new ClusterError('unauthenticated', 'the request has no token, or security is off');
    }
    const { answer, view } = await client.query(
      'auth.whoami',
      { id },
      leaseReadOptions,
      deadlineMs,
    );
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
});

/** Routes to list, create and revoke tokens, and to inspect the caller's own. */
export const tokenRoutes: readonly Route[] = [
  listTokensRoute,
  createTokenRoute,
  revokeTokenRoute,
  whoamiRoute,
];
