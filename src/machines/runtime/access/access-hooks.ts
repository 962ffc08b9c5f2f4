import { appendAuditRecord } from '../../auth/audit.ts';
import {
  type AuthContext,
  type Caller,
  describePrincipal,
  resolveCaller,
} from '../../auth/caller.ts';
import { checkPermission, missingTokenDenial } from '../../auth/check-permission.ts';
import { type Denial, formatDenial, type Principal } from '../../auth/principal.ts';
import { authSlot, isAuthOperation, updateAuth } from '../../auth/state.ts';
import { Aborted, type Draft, type States } from '../../contract/draft.ts';
import type { Permission } from '../../contract/permission.ts';
import { leaseKey } from '../../leases/lease-table.ts';
import type { Operation, OperationResult } from '../registry.ts';
import {
  formatOperation,
  getPermissionToRun,
  isAudited,
  type OperationHooks,
  operationPermission,
  type Transaction,
  transactionPermission,
} from '../transaction.ts';

/** Access control during the apply of one transaction. */
export type AccessHooks = OperationHooks & {
  /** The caller's owner ID. Each owner has a separate namespace of idempotency keys. */
  readonly owner: string | undefined;
};

/**
 * Authorizes a transaction at its position in the log. The leader checked it before proposing, but
 * a revocation may have been in flight then.
 */
export function recheckAccess(
  authContext: AuthContext,
  principal: Principal,
  transaction: Transaction,
): AccessHooks | Denial {
  const { states } = authContext;
  const caller = resolveCaller(authContext, principal);
  if ('code' in caller) return caller;
  const denial = checkPermission(states, caller, transactionPermission(states, transaction));
  return denial ?? new CallerHooks(states, caller);
}

/**
 * Access hooks for transactions that carry no caller identity, as in a cluster without security.
 */
export const unattributedHooks: AccessHooks = {
  owner: undefined,
  before: (_, operation) => {
    if (isAuthOperation(operation)) throw new Aborted(formatDenial(missingTokenDenial));
  },
  after: () => undefined,
};

/** Access hooks for operations that the leader itself proposes. They need no permission check. */
export const leaderHooks: OperationHooks = {
  before: () => undefined,
  after: (draft, operation) => {
    // Audit only auth operations. Others can also run before the cluster reaches
    // `featureLevels.auth`, when the auth state must stay empty.
    if (!isAuthOperation(operation) || !isAudited(operation)) return;
    appendAuditRecord(draft, 'leader', formatOperation(operation));
  },
};

class CallerHooks implements AccessHooks {
  readonly owner: string | undefined;
  readonly #initialStates: States;
  readonly #caller: Caller;

  constructor(states: States, caller: Caller) {
    this.owner = caller.owner;
    this.#initialStates = states;
    this.#caller = caller;
  }

  /**
   * Checks permissions again before each later operation, because an earlier operation of the
   * transaction may have created the job that it refers to.
   */
  before(draft: Draft, operation: Operation, index: number): void {
    const { states } = draft;
    this.#require(states, index === 0 ? undefined : operationPermission(states, operation));
    this.#require(states, getPermissionToRun(draft, operation));
  }

  #require(states: States, permission: Permission | undefined): void {
    const denial = permission && checkPermission(states, this.#caller, permission);
    if (denial !== undefined) throw new Aborted(formatDenial(denial));
  }

  after(draft: Draft, operation: Operation, result: OperationResult): void {
    const { owner, principal } = this.#caller;
    const isGrant = result.op === 'leases.grant' || result.op === 'etcd.grant';
    if (isGrant && owner !== undefined) {
      const { lease } = result;
      const leaseOwners = draft.get(authSlot).leaseOwners.with(leaseKey(lease), { lease, owner });
      updateAuth(draft, { leaseOwners });
    }
    if (!isAudited(operation)) return;
    const author = describePrincipal(this.#initialStates, principal);
    appendAuditRecord(draft, author, formatOperation(operation));
  }
}
