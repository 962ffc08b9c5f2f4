import type { QueryReply, ReadOptions } from '../../../host/queries.ts';
import { authorizeQuery } from '../../../machines/runtime/access/authorize.ts';
import type { QueryFields, QueryName, QueryResult } from '../../../machines/runtime/registry.ts';
import type { Refused } from '../../../transport/generated/gossipraft/Refused.ts';
import type { AccessRule } from '../../access/access-control.ts';
import type { RpcCaller } from '../../access/rpc-caller.ts';
import type { ServerContext } from '../../core/server-context.ts';
import { hideConsumerErrors } from './consumer-errors.ts';

type Query<Name extends QueryName> = {
  readonly name: Name;
  readonly fields: QueryFields<Name>;
  readonly options: ReadOptions;
};

/**
 * Runs a query if the caller has permission for it. `onAdmitted` is called before the query runs.
 */
export function runAuthorizedQuery<Name extends QueryName>(
  context: ServerContext,
  caller: RpcCaller,
  query: Query<Name>,
  onAdmitted?: () => void,
): Promise<QueryReply<Name> | { readonly denial: Refused }> {
  const { access, queries } = context;
  const { name, fields, options } = query;
  // Skip access checks while security is off, except for `auth` queries: stored users and tokens
  // must stay private.
  if (!access.isEnabled && !name.startsWith('auth.')) {
    onAdmitted?.();
    return queries.run(name, fields, options, caller);
  }
  const rule: AccessRule = {
    authorize: (authContext, principal) => authorizeQuery(authContext, principal, name, fields),
    servesData: true,
  };
  // Most callers are allowed at once. Only a denial may need to wait for newer entries.
  if (access.allows(caller, rule))
    return runAdmittedQuery(context, caller, rule, query, onAdmitted);
  return new Promise(resolve => {
    access.admit(caller, rule, denial => {
      resolve(denial ? { denial } : runAdmittedQuery(context, caller, rule, query, onAdmitted));
    });
  });
}

/**
 * Runs a query that has just passed `rule`. A read that has to wait is checked again when it
 * executes, because entries applied in the meantime may have revoked the caller's access.
 */
async function runAdmittedQuery<Name extends QueryName>(
  { access, queries }: ServerContext,
  caller: RpcCaller,
  rule: AccessRule,
  { name, fields, options }: Query<Name>,
  onAdmitted: (() => void) | undefined,
): Promise<QueryReply<Name> | { readonly denial: Refused }> {
  access.countIfAnonymous(caller);
  onAdmitted?.();
  let denial: Refused | undefined;
  let hasWaited = false;
  const isAllowed = (): boolean => {
    if (hasWaited) denial = access.check(caller, rule);
    return denial === undefined;
  };
  const pendingReply = queries.run(name, fields, { isAllowed, ...options }, caller);
  hasWaited = true;
  const reply = await pendingReply;
  if (denial !== undefined) return { denial };
  if (name !== 'journal.consumerProgress' || reply.answer === undefined) return reply;
  const progress = reply.answer as QueryResult<'journal.consumerProgress'>;
  return { ...reply, answer: hideConsumerErrors(access, caller, progress) } as QueryReply<Name>;
}
