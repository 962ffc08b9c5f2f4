import type {
  CancellableConnection,
  ClaimHints,
  ClaimListener,
} from '../../../host/jobs/claim-connection.ts';
import type { ClaimRequest } from '../../../machines/jobs/operations/worker-operations.ts';
import { authorizeClaim } from '../../../machines/runtime/access/authorize.ts';
import type { Refused } from '../../../transport/generated/gossipraft/Refused.ts';
import type { AccessControl, AccessRule } from '../../access/access-control.ts';
import type { RpcCaller } from '../../access/rpc-caller.ts';
import type { ServerContext } from '../../core/server-context.ts';

type AuthorizedClaimListener = ClaimListener & { denied(id: string, refusal: Refused): void };

type PendingClaim = {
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
  readonly #listener: AuthorizedClaimListener;
  readonly #connection: CancellableConnection;
  readonly #pendingClaims = new Map<string, PendingClaim>();
  #isClosed = false;

  constructor({ access, dispatcher }: ServerContext, listener: AuthorizedClaimListener) {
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

  claim(request: ClaimRequest, caller: RpcCaller, hints: ClaimHints = {}): void {
    if (this.#isClosed) return;
    const { id } = request;
    const rule: AccessRule = {
      authorize: (authContext, principal) => authorizeClaim(authContext, principal, request),
    };
    const claim: PendingClaim = { caller, rule, isSettling: false, stopMonitoring: undefined };
    const deny = (refusal: Refused): void => {
      this.#remove(id);
      this.#connection.cancel(id);
      this.#listener.denied(id, refusal);
    };
    this.#remove(id);
    this.#pendingClaims.set(id, claim);
    this.#access.admit(caller, rule, refusal => {
      if (this.#pendingClaims.get(id) !== claim) return;
      if (refusal !== undefined) return deny(refusal);
      this.#access.countIfAnonymous(caller);
      claim.stopMonitoring = this.#access.monitor(caller, rule, deny);
      this.#connection.claim(request, hints);
      if (claim.isSettling) this.#connection.stopWaiting(id);
    });
  }

  /**
   * Ends the wait of a claim request. In a secured cluster, only the stream that sent the request
   * may do so.
   */
  stopWaiting(id: string): void {
    const claim = this.#pendingClaims.get(id);
    if (claim !== undefined) claim.isSettling = true;
    if (claim?.stopMonitoring || !this.#access.isEnabled) this.#connection.stopWaiting(id);
  }

  close(): void {
    this.#isClosed = true;
    this.#connection.close();
    for (const id of this.#pendingClaims.keys()) this.#remove(id);
  }

  #remove(id: string): PendingClaim | undefined {
    const claim = this.#pendingClaims.get(id);
    claim?.stopMonitoring?.();
    this.#pendingClaims.delete(id);
    return claim;
  }
}
