import { AdminBootstrap } from '../../host/auth/admin-bootstrap.ts';
import { StateFreshness } from '../../host/auth/state-freshness.ts';
import type { HostContext } from '../../host/core/host-context.ts';
import { type AuthContext, ownerOf } from '../../machines/auth/caller.ts';
import type { Denial, Principal } from '../../machines/auth/principal.ts';
import { authLevel, authState } from '../../machines/auth/state.ts';
import { needs, type Permission } from '../../machines/contract/permission.ts';
import { attributeCommand } from '../../machines/runtime/attribution.ts';
import { authorize } from '../../machines/runtime/authorize.ts';
import type { CredentialStore } from '../../security/credential-store.ts';
import { parseTokenDigest } from '../../security/token.ts';
import type { Refused } from '../../transport/generated/gossipraft/Refused.ts';
import type { RpcCaller } from './rpc-caller.ts';

/** The authorization check that a request must pass. */
export type AccessRule = {
  authorize(at: AuthContext, principal: Principal | undefined): Denial | undefined;
  /**
   * True if the response contains stored data. A server that has been cut off from the leader for
   * too long refuses such requests.
   */
  readonly servesData?: boolean;
};

export const requires = (permission: Permission): AccessRule => ({
  authorize: (at, principal) => authorize(at, principal, permission),
});

export type AccessContext = Pick<HostContext, 'host' | 'applyLoop' | 'requests' | 'timers'> & {
  readonly credentials: Pick<CredentialStore, 'current' | 'onChange'>;
  readonly security: { recordAnonymous(address: string): void };
};

type Caller = Pick<RpcCaller, 'principal' | 'verify' | 'address'>;

const anonymous: Principal = { kind: 'anonymous' };
/** Bounds how long a revoked token can read from a server that is cut off from the leader. */
const isolationMaxMs = 60_000;
/**
 * Interval at which open streams are authorized again. A token can expire, or the server can lose
 * contact with the leader, without any entry being applied.
 */
const recheckIntervalMs = 1000;

/** Authenticates and authorizes the callers of one server against its applied state. */
export class AccessControl {
  readonly #context: AccessContext;
  readonly #bootstrap: AdminBootstrap;
  readonly #freshness: StateFreshness;
  readonly #rechecks = new Set<() => void>();
  #checkedRevision = 0;
  #unsubscribers: (() => void)[] = [];
  #cancelTimer: (() => void) | undefined;

  constructor(context: AccessContext) {
    this.#context = context;
    this.#bootstrap = new AdminBootstrap(context, () => {
      const { adminTokenHash } = context.credentials.current;
      return adminTokenHash === undefined ? undefined : parseTokenDigest(adminTokenHash);
    });
    this.#freshness = new StateFreshness(context, () => this.#bootstrap.pending === undefined);
  }

  /**
   * Starts rechecking the permissions of open streams. Call it before any log entry is applied, so
   * that the recheck runs before a stream receives new entries.
   */
  start(): void {
    const { requests, credentials } = this.#context;
    this.#unsubscribers = [
      requests.onAdvance(() => this.#onAdvance()),
      credentials.onChange(() => this.#tick()),
    ];
    this.#tick();
  }

  stop(): void {
    for (const unsubscribe of this.#unsubscribers) unsubscribe();
    this.#cancelTimer?.();
  }

  get isEnabled(): boolean {
    return this.#context.credentials.current.mode !== 'off';
  }

  /**
   * Whether the caller's identity is recorded in log entries. This needs security to be enabled and
   * a feature level that supports it.
   */
  get isAttributing(): boolean {
    return this.isEnabled && this.#context.applyLoop.state.level >= authLevel;
  }

  /** Returns the principal of a caller that has passed `check`. */
  identify(caller: Caller): Principal {
    return (this.isEnabled ? caller.principal : undefined) ?? anonymous;
  }

  /**
   * Records a request without credentials, so that `security status` can list the callers that mode
   * `require` would reject.
   */
  countIfAnonymous(caller: Caller): void {
    if (!this.isEnabled || this.#isRequired || caller.principal !== undefined) return;
    this.#context.security.recordAnonymous(caller.address);
  }

  /**
   * Returns why the caller is refused, or undefined if it is allowed. Pass `isCurrent` as false if
   * this server's state may be stale: a denial that a newer log entry could reverse is then
   * reported as REFUSAL_UNVERIFIED.
   */
  check(caller: Caller, rule: AccessRule, isCurrent = true): Refused | undefined {
    const { host, applyLoop } = this.#context;
    const { states, clock } = applyLoop.state;
    // Check expiry against the later of two times: the last entry's timestamp does not advance in
    // an idle cluster, and the local clock may be behind the leader's.
    const at = { states, wallMs: Math.max(clock.wallMs, host.wallNow()) };
    const principal = this.#isRequired ? caller.principal : this.identify(caller);
    const denial =
      (this.isEnabled ? caller.verify(at) : undefined) ?? rule.authorize(at, principal);
    if (denial !== undefined) {
      return !isCurrent && this.#mayBeOutdated(denial, principal)
        ? this.#notCurrent()
        : refusedByDenial(denial);
    }
    if (rule.servesData !== true || !this.#isIsolated) return undefined;
    return authorize(at, principal, needs.adminOrServer()) === undefined
      ? undefined
      : noLeaderRefusal;
  }

  /**
   * Like `check`, but before denying access it catches up with the leader if a newer entry, such as
   * a new token, could allow the request.
   */
  admit(caller: Caller, rule: AccessRule, done: (refusal: Refused | undefined) => void): void {
    const refusal = this.check(caller, rule, false);
    if (refusal?.reason !== 'REFUSAL_UNVERIFIED') done(refusal);
    else this.whenCurrent(isCurrent => done(this.check(caller, rule, isCurrent)));
  }

  whenCurrent(done: (isCurrent: boolean) => void): void {
    this.#freshness.whenCurrent(done);
  }

  /** Calls `end` once if the caller stops satisfying the rule. Returns a function that cancels. */
  monitor(caller: Caller, rule: AccessRule, end: (refusal: Refused) => void): () => void {
    const recheck = (): void => {
      const refusal = this.check(caller, rule);
      if (refusal === undefined) this.countIfAnonymous(caller);
      else if (this.#rechecks.delete(recheck)) end(refusal);
    };
    this.#rechecks.add(recheck);
    return () => this.#rechecks.delete(recheck);
  }

  /** Adds verified identities to a command, so that it is checked again when it is applied. */
  attribute(command: Uint8Array, sender: Principal, principals: readonly Principal[]): Uint8Array {
    if (!this.isAttributing) return command;
    const owner = ownerOf(this.#context.applyLoop.state.states, sender);
    return attributeCommand(command, { owner, principals });
  }

  get #isRequired(): boolean {
    return this.#context.credentials.current.mode === 'require';
  }

  get #isIsolated(): boolean {
    return this.#isRequired && !this.#freshness.isFresherThan(isolationMaxMs);
  }

  #mayBeOutdated({ code, isUnknownToken }: Denial, principal: Principal | undefined): boolean {
    if (isUnknownToken) return true;
    if (this.#context.host.view().leader === undefined) return false;
    return (
      principal?.kind === 'user' || (principal?.kind === 'token' && code === 'permissionDenied')
    );
  }

  #notCurrent(): Refused {
    const cause =
      this.#bootstrap.pending === undefined
        ? 'it has not caught up with a leader'
        : `it has no admin token yet, which needs a leader and feature level ${authLevel} on all members`;
    return {
      reason: 'REFUSAL_UNVERIFIED',
      detail: `the server cannot verify the caller: ${cause}`,
    };
  }

  #onAdvance(): void {
    if (!this.isEnabled) return;
    this.#bootstrap.poll();
    const { revision } = authState(this.#context.applyLoop.state.states);
    if (revision !== this.#checkedRevision) this.#recheckAll();
    this.#checkedRevision = revision;
  }

  #tick(): void {
    this.#cancelTimer?.();
    if (!this.isEnabled) return;
    this.#cancelTimer = this.#context.timers.after(recheckIntervalMs, () => this.#tick());
    this.#freshness.update();
    this.#bootstrap.poll();
    this.#recheckAll();
  }

  #recheckAll(): void {
    for (const recheck of this.#rechecks) recheck();
  }
}

export const refusedByDenial = ({ code, detail }: Denial): Refused => ({
  reason: code === 'unauthenticated' ? 'REFUSAL_UNAUTHENTICATED' : 'REFUSAL_PERMISSION_DENIED',
  detail,
});

const noLeaderRefusal: Refused = {
  reason: 'REFUSAL_UNVERIFIED',
  detail:
    `the server has not caught up with a leader in the last ${isolationMaxMs / 1000} s and may ` +
    'have missed a revocation; it serves data only to admins',
};
