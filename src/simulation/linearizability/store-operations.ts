/** From `start` on; not `end` itself. */
export type StoreRange = { readonly start: string; readonly end: string };

/** A key as it was shown. */
export type StoreRow = {
  readonly key: string;
  readonly value: string;
  /** At which it was written. */
  readonly revision: number;
  /** Undefined: nothing was said about it. */
  readonly lease: number | undefined;
};

export type StoreStep =
  | {
      readonly type: 'put';
      readonly key: string;
      /** No other step puts the same. */
      readonly value: string;
      /** It goes with that lease. */
      readonly lease?: number | undefined;
      /** It goes so long after this, on a lease of its own. */
      readonly ttlMs?: number | undefined;
    }
  | ({ readonly type: 'delete' } & StoreRange)
  | { readonly type: 'add'; readonly key: string; readonly by: number }
  | { readonly type: 'revoke'; readonly lease: number };

/** What a client was told of its transaction. */
export type ToldOfTransaction =
  | {
      readonly type: 'done';
      /** Whether the keys had the revisions. */
      readonly succeeded: boolean;
      /** Of the store behind it; undefined: nothing was said about it. */
      readonly revision: number | undefined;
      /** Of each step: the sum, how many keys it has deleted, how many leases ended. */
      readonly found: readonly (string | number | undefined)[];
    }
  /** The lease that it names is gone; it has had no effect. */
  | { readonly type: 'aborted' };

/** All of its steps when the keys have these revisions (0: are absent), or nothing. */
export type StoreTransaction = {
  readonly type: 'transaction';
  readonly when: readonly { readonly key: string; readonly revision: number }[];
  /** They name one lease at most. */
  readonly steps: readonly StoreStep[];
  /** Undefined while it is not answered. */
  readonly told: ToldOfTransaction | undefined;
};

/** What was asked of keys and leases, and what was answered. */
export type StoreOperation =
  | StoreTransaction
  | ({
      readonly type: 'range';
      /** Of the past, or as it is now. */
      readonly isPast: boolean;
      /** The newest one that the answer shows; undefined: nothing was said about it. */
      readonly revision: number | undefined;
      readonly count: number;
      /** All keys of the range in their order; undefined: only their number was asked for. */
      readonly rows: readonly StoreRow[] | undefined;
    } & StoreRange)
  | { readonly type: 'grant'; readonly ttlMs: number; readonly lease: number }
  /** `aliveMs` is what it has left from the moment of the request on; undefined: it is over. */
  | { readonly type: 'keepAlive'; readonly lease: number; readonly aliveMs: number | undefined }
  | { readonly type: 'timeToLive'; readonly lease: number; readonly aliveMs: number | undefined };

/** Leases that the operation was told are over. */
export function leasesSeenDead(operation: StoreOperation): readonly number[] {
  switch (operation.type) {
    case 'keepAlive':
    case 'timeToLive':
      return operation.aliveMs === undefined ? [operation.lease] : [];
    case 'transaction': {
      const { steps, told } = operation;
      return steps.flatMap((step, place) => {
        if (step.type === 'put' && told?.type === 'aborted') return step.lease ?? [];
        const isOver = told?.type === 'done' && told.found[place] === 0;
        return step.type === 'revoke' && isOver ? step.lease : [];
      });
    }
    default:
      return [];
  }
}
