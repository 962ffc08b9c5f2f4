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

/** Runs a query if the caller may. `onAdmitted` is called before it runs. */
export async function runAuthorizedQuery<Name extends QueryName>(
  { access, queries }: ServerContext,
  caller: RpcCaller,
  { name, fields, options }: Query<Name>,
  onAdmitted?: () => void,
): Promise<QueryReply<Name> | { readonly denial: Refused }> {
  // Users and tokens stay private after security is switched off.
  if (!access.isEnabled && !name.startsWith('auth.')) {
    onAdmitted?.();
    return await queries.run(name, fields, options);
  }
  const rule: AccessRule = {
    authorize: (at, principal) => authorizeQuery(at, principal, name, fields),
    servesData: true,
  };
  let denial = await new Promise<Refused | undefined>(done => access.admit(caller, rule, done));
  if (denial !== undefined) return { denial };
  access.countIfAnonymous(caller);
  onAdmitted?.();
  // The read may wait for entries, among them the caller's revocation.
  const isAllowed = (): boolean => {
    denial = access.check(caller, rule);
    return denial === undefined;
  };
  const reply = await queries.run(name, fields, { isAllowed, ...options });
  return denial === undefined ? reply : { denial };
}
