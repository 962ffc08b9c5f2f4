/** A key range from `start` (inclusive) to `end` (exclusive). */
export type StoreRange = { readonly start: string; readonly end: string };

/** A key as returned by a range read. */
export type StoreRow = {
  readonly key: string;
  readonly value: string;
  /** The revision at which the key was last written. */
  readonly revision: number;
  /** The key's lease, or undefined if the response did not include it. */
  readonly lease: number | undefined;
};

/** Holds if the key was last written at `revision`, or is absent and `revision` is 0. */
export type RevisionCondition = { readonly key: string; readonly revision: number };

export type StoreStep =
  | {
      readonly type: 'put';
      readonly key: string;
      /** The value to write. It must be unique, so that a read identifies the put that wrote it. */
      readonly value: string;
      /** The lease to attach the key to. */
      readonly lease?: number | undefined;
      /** The key's TTL. It is implemented by a lease that belongs to this key alone. */
      readonly ttlMs?: number | undefined;
      /** Whether the key keeps its lease. The transaction then aborts if the key is absent. */
      readonly keepsLease?: boolean;
      /** A nested condition on the state before the transaction. If it fails, the put is skipped. */
      readonly onlyIf?: RevisionCondition;
    }
  | ({ readonly type: 'delete' } & StoreRange)
  | { readonly type: 'add'; readonly key: string; readonly by: number }
  | { readonly type: 'revoke'; readonly lease: number };

/** The transaction result that a client received. */
export type ObservedResult =
  | {
      readonly type: 'done';
      /** Whether all revision conditions held. */
      readonly succeeded: boolean;
      /**
       * The store revision after the transaction, or undefined if the response did not include it.
       */
      readonly revision: number | undefined;
      /**
       * The result of each step: the new value for an add, the count for a delete or revoke, and
       * `written` or `skipped` for a put. Undefined if the response did not include it.
       */
      readonly found: readonly (string | number | undefined)[];
    }
  /** The transaction had no effect because its lease, or a key that it needs, does not exist. */
  | { readonly type: 'aborted' };

/** Runs all steps atomically if the keys in `when` have the given revisions (0 means absent). */
export type StoreTransaction = {
  readonly type: 'transaction';
  readonly conditions: readonly RevisionCondition[];
  /** The transaction's operations. Together they may refer to at most one lease. */
  readonly steps: readonly StoreStep[];
  /** The result that the client received. Undefined while there is no response. */
  readonly result: ObservedResult | undefined;
};

/** A key or lease request together with its response. */
export type StoreOperation =
  | StoreTransaction
  | ({
      readonly type: 'range';
      /** Whether the read requested a historical revision. */
      readonly isHistorical: boolean;
      /** The revision that was read, or undefined if the response did not include it. */
      readonly revision: number | undefined;
      readonly count: number;
      /** All keys in the range, sorted. Undefined for a count-only read. */
      readonly rows: readonly StoreRow[] | undefined;
    } & StoreRange)
  | { readonly type: 'grant'; readonly ttlMs: number; readonly lease: number }
  /** `remainingTtlMs` is the remaining TTL counted from the call, or undefined if the lease has ended. */
  | {
      readonly type: 'keepAlive';
      readonly lease: number;
      readonly remainingTtlMs: number | undefined;
    }
  | {
      readonly type: 'timeToLive';
      readonly lease: number;
      readonly remainingTtlMs: number | undefined;
    };

/** Returns the leases that the operation's response reported as expired or revoked. */
export function findEndedLeases(operation: StoreOperation): readonly number[] {
  switch (operation.type) {
    case 'keepAlive':
    case 'timeToLive':
      return operation.remainingTtlMs === undefined ? [operation.lease] : [];
    case 'transaction': {
      const { steps, result: observedResult } = operation;
      return steps.flatMap((step, index) => {
        if (step.type === 'put' && observedResult?.type === 'aborted') return step.lease ?? [];
        const hadLeaseEnded = observedResult?.type === 'done' && observedResult.found[index] === 0;
        return step.type === 'revoke' && hadLeaseEnded ? step.lease : [];
      });
    }
    default:
      return [];
  }
}
