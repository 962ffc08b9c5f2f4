import type { CancellableConnection, ClaimListener } from '../../host/jobs/dispatcher.ts';
import type { ClaimRequest } from '../../machines/jobs/worker-operations.ts';
import { authorizeClaim } from '../../machines/runtime/authorize.ts';
import type { Refused } from '../../transport/generated/gossipraft/Refused.ts';
import type { AccessControl, AccessRule } from '../access/access-control.ts';
import type { RpcCaller } from '../access/rpc-caller.ts';
import type { ServerContext } from '../core/server-context.ts';

type Listener = ClaimListener & { denied(id: string, refusal: Refused): void };

type OpenClaim = {
  readonly caller: RpcCaller;
  readonly rule: AccessRule;
  isSettling: boolean;
  /**
   * Stops rechecking the caller's permission for this claim request. Undefined until the request is
   * authorized.
   */
  stopMonitoring: (() => void) | undefined;
};

/** A dispatcher connection that authorizes each claim request for as long as it waits. */
export class AuthorizedClaims {
  readonly #access: AccessControl;
  readonly #listener: Listener;
  readonly #connection: CancellableConnection;
  readonly #claims = new Map<string, OpenClaim>();
  #isClosed = false;

  constructor({ access, dispatcher }: ServerContext, listener: Listener) {
    this.#access = access;
    this.#listener = listener;
    this.#connection = dispatcher.open({
      claimed: id => {
        // The rights may have changed in the same batch of entries that claimed the jobs.
        const claim = this.#remove(id);
        const refusal = claim && access.check(claim.caller, claim.rule);
        if (refusal === undefined) listener.claimed(id);
        else listener.denied(id, refusal);
      },
      empty: id => {
        this.#remove(id);
        listener.empty(id);
      },
      ended: leader => listener.ended(leader),
    });
  }

  claim(request: ClaimRequest, caller: RpcCaller): void {
    if (this.#isClosed) return;
    const { id } = request;
    const rule: AccessRule = {
      authorize: (at, principal) => authorizeClaim(at, principal, request),
    };
    const claim: OpenClaim = { caller, rule, isSettling: false, stopMonitoring: undefined };
    const deny = (refusal: Refused): void => {
      this.#remove(id);
      this.#connection.cancel(id);
      this.#listener.denied(id, refusal);
    };
    this.#remove(id);
    this.#claims.set(id, claim);
    this.#access.admit(caller, rule, refusal => {
      if (this.#claims.get(id) !== claim) return;
      if (refusal !== undefined) return deny(refusal);
      this.#access.countIfAnonymous(caller);
      claim.stopMonitoring = this.#access.monitor(caller, rule, deny);
      this.#connection.claim(request);
      if (claim.isSettling) this.#connection.stopWaiting(id);
    });
  }

  /**
   * Ends the wait of a claim request. In a secured cluster, only the stream that sent the request
   * may do so.
   */
  stopWaiting(id: string): void {
    const claim = this.#claims.get(id);
    if (claim !== undefined) claim.isSettling = true;
    if (claim?.stopMonitoring || !this.#access.isEnabled) this.#connection.stopWaiting(id);
  }

  close(): void {
    this.#isClosed = true;
    this.#connection.close();
    for (const id of this.#claims.keys()) this.#remove(id);
  }

  #remove(id: string): OpenClaim | undefined {
    const claim = this.#claims.get(id);
    claim?.stopMonitoring?.();
    this.#claims.delete(id);
    return claim;
  }
}
