import type { FieldShapes, Shape, ValuesOf } from '../../common/codec/codec.ts';
import type { Draft, Moment, Slot } from './draft.ts';

/*
 * The contract that every state machine implements (keys, leases, journal, jobs and so on).
 * Machines are registered in `runtime/built-in.ts`. See docs/guides/custom-state-machines.md for an
 * example.
 */

/** Defines a write operation. It must be deterministic: it may use only the draft and its input. */
export type OperationRule<Takes extends FieldShapes, Gives extends FieldShapes> = {
  /** Identifies the operation in log entries. Must never change. */
  readonly code: number;
  /** The feature level that introduced the operation. Defaults to the machine's level. */
  readonly since?: number;
  readonly takes: Takes;
  readonly gives: Gives;
  /** Applies the operation. Throws `Aborted` to roll back the transaction. */
  apply(draft: Draft, operation: ValuesOf<Takes>): ValuesOf<Gives>;
  /** Formats the operation as a line of logs.txt. */
  text(operation: ValuesOf<Takes>): string;
};

/** Defines a condition that a transaction can test to choose its success or failure branch. */
export type ConditionRule<Takes extends FieldShapes> = {
  readonly code: number;
  readonly since?: number;
  readonly takes: Takes;
  holds(draft: Draft, condition: ValuesOf<Takes>): boolean;
};

/** Time and lease information available to a query in addition to the state. */
export type QueryView = {
  /** The current log time. */
  readonly nowMs: number;
  /** The leader's wall-clock time. On a follower, the time of the last applied command. */
  readonly wallMs: number;
  /** Returns a lease's remaining TTL. Undefined on a follower: only the leader tracks deadlines. */
  leaseRemainingMs(lease: number): number | undefined;
};

/** The data does not exist yet, has been compacted (`forgotten`), or is too large to scan. */
export type QueryRefusal = 'future' | 'forgotten' | 'tooLarge';

/** Thrown when a query cannot be served. */
export class QueryRefused extends Error {
  override readonly name = 'QueryRefused';
  readonly reason: QueryRefusal;
  /** For compacted data, the oldest revision or cursor that is still available. */
  readonly oldest: number | undefined;

  constructor(reason: QueryRefusal, detail: string, oldest?: number) {
    super(detail);
    this.reason = reason;
    this.oldest = oldest;
  }
}

/** Defines a read-only query on one machine's state. */
export type QueryRule<State, Takes extends FieldShapes, Gives extends FieldShapes> = {
  readonly takes: Takes;
  readonly gives: Gives;
  /** Formats the query for logging. Defaults to the query's name. */
  text?(query: ValuesOf<Takes>): string;
  /**
   * Runs the query; may throw `QueryRefused`. Omitted for queries that the host serves itself, from
   * files or from leader-only state.
   */
  answer?(state: State, query: ValuesOf<Takes>, view: QueryView): ValuesOf<Gives>;
};

/** Defines a machine's timers: work that becomes due as log time advances. */
export type DueRule<State> = {
  /**
   * Returns the log time of the next timer, or undefined if there is none. `clock` gives the log
   * time and wall time of one instant, for converting calendar dates to log time.
   */
  nextMs(state: State, clock: Pick<Moment, 'nowMs' | 'wallMs'>): number | undefined;
  /** Fires at most `limit` timers that are due at the draft's time. Returns how many fired. */
  end(draft: Draft, limit: number): number;
};

/** Defines how one property of a state is stored in snapshots, as an ordered sequence of rows. */
export type PartRule<Value> = {
  readonly row: Shape<unknown>;
  /** Captures the current value in O(1). Later changes must not affect the returned rows. */
  capture(value: Value): Iterable<unknown>;
  restore(rows: readonly unknown[]): Value;
};

/** Defines a state property that is recomputed on restore instead of being stored in snapshots. */
export type DerivedRule<State, Value> = {
  /** Called after all persisted properties have been restored, in declaration order. */
  derive(state: State): Value;
};

/** Defines a machine's change feed for watches. Cursors are increasing integers. */
export type ChangesRule<State, Takes extends FieldShapes, Gives extends FieldShapes> = {
  /** The fields of a watcher's filter. */
  readonly takes: Takes;
  readonly gives: Gives;
  /** Returns the cursor of the latest change. */
  place(state: State): number;
  /**
   * Returns about `maxBytes` of matching changes after a cursor, and the last cursor they cover.
   * Changes that share a cursor are never split. Throws `QueryRefused` if they were compacted.
   */
  after(
    state: State,
    from: { readonly place: number; readonly maxBytes: number },
    filter: ValuesOf<Takes>,
    view: QueryView,
  ): { readonly changes: readonly ValuesOf<Gives>[]; readonly through: number };
};

type Operations = Readonly<Record<string, OperationRule<FieldShapes, FieldShapes>>>;
type Conditions = Readonly<Record<string, ConditionRule<FieldShapes>>>;
type QueryRulesOf<State> = Readonly<Record<string, QueryRule<State, FieldShapes, FieldShapes>>>;

/** The complete definition of a state machine. */
export type MachineRules<State extends object> = {
  /** Identifies the machine in log entries and snapshots. Must never change. */
  readonly code: number;
  /** The feature level that introduced the machine. */
  readonly since: number;
  readonly operations: Operations;
  readonly conditions: Conditions;
  readonly queries: QueryRulesOf<State>;
  readonly due: DueRule<State>;
  /** Deletes the data attached to a lease that has expired or been revoked. */
  leaseEnded(draft: Draft, lease: number): void;
  /**
   * How to snapshot each state property. All are required, because an omitted one would be lost on
   * restart. The keys are written into snapshots and must never be renamed.
   */
  readonly parts: {
    readonly [Part in keyof State]-?: PartRule<State[Part]> | DerivedRule<State, State[Part]>;
  };
  readonly changes: ChangesRule<State, FieldShapes, FieldShapes> | undefined;
  /**
   * Returns the initial state of a cluster restored from a backup. New IDs and revisions must
   * exceed `floor`, because the original cluster may have issued more after the backup.
   */
  raised(state: State, floor: number): State;
  /**
   * Estimated memory of the state, for the quota. Runs for every transaction, so it must not scan
   * the state, and must be equal on all replicas (see memory-estimate.ts).
   */
  memoryBytes(state: State): number;
  /** Returns gauges for status output and monitoring. */
  figures(state: State): Readonly<Record<string, number>>;
};

/** A state machine with its specific types erased, as the runtime sees it. */
export type Machine = MachineRules<object> & { readonly slot: Slot; readonly name: string };

/** Defines a state machine whose state is stored under `slot`. */
export const machine = <
  State extends object,
  Name extends string,
  Rules extends MachineRules<State>,
>(
  slot: Slot<State, Name>,
  rules: Rules,
): Rules & { readonly slot: Slot<State, Name>; readonly name: Name } => ({
  ...rules,
  slot,
  name: slot.name,
});

/* These identity functions exist only so that TypeScript infers the field types. */

export const operation = <Takes extends FieldShapes, Gives extends FieldShapes>(
  rule: OperationRule<Takes, Gives>,
): OperationRule<Takes, Gives> => rule;

export const condition = <Takes extends FieldShapes>(
  rule: ConditionRule<Takes>,
): ConditionRule<Takes> => rule;

export const query = <State, Takes extends FieldShapes, Gives extends FieldShapes>(
  rule: QueryRule<State, Takes, Gives>,
): QueryRule<State, Takes, Gives> => rule;

export const changesOf = <State, Takes extends FieldShapes, Gives extends FieldShapes>(
  rule: ChangesRule<State, Takes, Gives>,
): ChangesRule<State, Takes, Gives> => rule;

/** The `due` rule of a machine that has no timers. */
export const nothingDue: DueRule<object> = { nextMs: () => undefined, end: () => 0 };

/** The `leaseEnded` hook of a machine that attaches no data to leases. */
export const noLeases = (): void => undefined;

/** Declares a state property that is stored in snapshots as rows. */
export const kept = <Value, Row>(rule: {
  readonly row: Shape<Row>;
  readonly capture: (value: Value) => Iterable<Row>;
  readonly restore: (rows: readonly Row[]) => Value;
}): PartRule<Value> => rule as PartRule<Value>;

/** Declares a state property that is stored in snapshots as a single row. */
export const keptAsOne = <Value>(row: Shape<Value>, missing: Value): PartRule<Value> =>
  kept({
    row,
    capture: value => [value],
    restore: rows => rows.at(-1) ?? missing,
  });

/** Declares a state property that is recomputed from the others on restore. */
export const derived = <State, Value>(
  derive: (state: State) => Value,
): DerivedRule<State, Value> => ({ derive });
