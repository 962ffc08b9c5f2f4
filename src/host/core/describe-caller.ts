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
  if (caller === undefined) return 'this server';
  const { address, principal } = caller;
  if (principal !== undefined) return describePrincipal(applyLoop.state.states, principal);
  // Port 0 stands for a call without a socket.
  return address.endsWith(':0') ? "clients of this server's gateway or etcd port" : address;
}
