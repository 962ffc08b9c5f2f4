/* Tells a job's worker about the handler's locks, leaderships and leases, without loading the worker's code. */

export type OwnedLock = {
  /** Aborts when the lock is released or lost. */
  readonly signal: AbortSignal;
  discard(): void;
};

export type LockOwner = {
  /** Resolves like `acquisition`, unless the run of the handler has been abandoned. */
  adopt<Lock extends { readonly keeper: OwnedLock }>(
    name: string,
    acquisition: Promise<Lock>,
    /** Names a lease or a leadership in errors. */
    description?: string,
  ): Promise<Lock>;
  /** Tells the owner that the handler waits for a request about a lock. */
  track<Value>(request: Promise<Value>): Promise<Value>;
};

/** The client and the worker may come from different builds of this package. */
const findersKey = Symbol.for('gossip-raft.lockOwners');
type FindOwner = () => LockOwner | undefined;

const listFinders = (): readonly FindOwner[] => Reflect.get(globalThis, findersKey) ?? [];

export function registerLockOwners(find: FindOwner): void {
  Reflect.set(globalThis, findersKey, [...listFinders(), find]);
}

const noOwner: LockOwner = { adopt: (_, acquisition) => acquisition, track: request => request };

/** Returns the owner of the locks that the caller takes. */
export const getLockOwner = (): LockOwner =>
  listFinders().flatMap(find => find() ?? [])[0] ?? noOwner;
