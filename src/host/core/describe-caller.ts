import { describePrincipal } from '../../machines/auth/caller.ts';
import type { Principal } from '../../machines/auth/principal.ts';
import type { HostContext } from './host-context.ts';

/** The sender of a request. Without a principal, its address identifies it. */
export type RequestCaller = { readonly address: string; readonly principal: Principal | undefined };

/** Names a caller, for its turns and for the operator. */
export function describeCaller(
  { applyLoop }: Pick<HostContext, 'applyLoop'>,
  caller: RequestCaller | undefined,
): string {
  if (caller?.principal === undefined) return caller?.address ?? 'this server';
  return describePrincipal(applyLoop.state.states, caller.principal);
}
