import type { QueryReply, ReadOptions } from '../../host/queries.ts';
import { authorizeQuery } from '../../machines/runtime/authorize.ts';
import type { QueryFields, QueryName } from '../../machines/runtime/registry.ts';
import type { Refused } from '../../transport/generated/gossipraft/Refused.ts';
import type { AccessRule } from '../access/access-control.ts';
import type { RpcCaller } from '../access/rpc-caller.ts';
import type { ServerContext } from '../core/server-context.ts';

type Query<Name extends QueryName> = {
  readonly name: Name;
  readonly fields: QueryFields<Name>;
  readonly options: ReadOptions;
};

/**
 * Runs a query if the caller has permission for it. `onAdmitted` is called before the query runs.
 */
export async function runAuthorizedQuery<Name extends QueryName>(
  { access, queries }: ServerContext,
  caller: RpcCaller,
  { name, fields, options }: Query<Name>,
  onAdmitted?: () => void,
): Promise<QueryReply<Name> | { readonly denial: Refused }> {
  // Skip access checks while security is off, except for `auth` queries: stored users and tokens
  // must stay private.
  if (!access.isEnabled && !name.startsWith('auth.')) {
    onAdmitted?.();
    return await queries.run(name, fields, options);
  }
  const rule: AccessRule = {
    authorize: (authContext, principal) => authorizeQuery(authContext, principal, name, fields),
    servesData: true,
  };
  let denial = await new Promise<Refused | undefined>(done => access.admit(caller, rule, done));
  if (denial !== undefined) return { denial };
  access.countIfAnonymous(caller);
  onAdmitted?.();
  // Check again when the read executes. Entries applied while it waited may have revoked the
  // caller's access.
  const isAllowed = (): boolean => {
    denial = access.check(caller, rule);
    return denial === undefined;
  };
  const reply = await queries.run(name, fields, { isAllowed, ...options });
  return denial === undefined ? reply : { denial };
}
