import type { LogPage } from '../journal/journal-entries.ts';
import type { HeldLock } from '../leases/locks.ts';
import type { ConsumerStatus } from '../transport/transport.ts';
import type { Batch } from './handler-runner.ts';

/** The stored position, and the first unread entry. No entry between them passes the filter. */
export type Position = {
  readonly next: number;
  readonly from: number;
  readonly history?: string | undefined;
  /** Whether the next page need only reflect the last commit, because no handler has worked since. */
  readonly mayLag?: boolean;
};

/** The place that decides a consumer's position: the cluster, or the application's database. */
export type PositionStore = {
  /** Returns where the consumer continues, given the cluster's record of it. */
  resume(status: ConsumerStatus, lock: HeldLock): Promise<Position>;
  /** Returns the position to store once the page that continues `next` is handled. */
  findEnd(page: LogPage<unknown>, next: number): number;
  /** Returns the history that the read after a batch must still find. */
  getHistory(batch: Batch<unknown>): string | undefined;
  /** Returns the position from which a batch is retried. It may move there first. */
  anchor(batch: Batch<unknown>, lock: HeldLock): Promise<number>;
  /** Whether the position after a handled batch has been stored. */
  confirm(batch: Batch<unknown>, signal: AbortSignal): Promise<boolean>;
  /** Resolves once the position changes in a way that the cluster cannot see, or `signal` aborts. */
  waitForChange(next: number, signal: AbortSignal): Promise<void>;
};

/** The services of a running consumer that its store uses. */
export type PositionActions = {
  /** Changes the position in the cluster, with no other effect. */
  move(range: Pick<Batch<unknown>, 'from' | 'end' | 'history'>, lock: HeldLock): Promise<void>;
  /** Shows an error in the cluster's record, which has the position `next`. */
  storeError(error: unknown, next: number): Promise<void>;
  report(error: Error): void;
  /** Ends the call of `consume` with an error. */
  fail(error: unknown): void;
};

/** Returns the first entry that a page has not covered. */
export const findPageEnd = ({ next, last }: LogPage<unknown>): number => next ?? last + 1;
