/*
 * This module holds the pure state machines (keys, leases, journal, jobs and so on). Each
 * implements the contract in this file, and is registered in `runtime/built-in.ts`. The entry point
 * is `applyEntry` in `runtime/replicated-state.ts`. See docs/internals/state-machines.md.
 */

import type { Codec, FieldCodecs, ValuesOf } from '../../common/codec/codec.ts';
import { count } from '../../common/codec/codecs.ts';
import type { Expiring, ExpiringMap } from '../../common/collections/expiring-map.ts';
import { PersistentMap } from '../../common/collections/persistent-map.ts';
import type { MaybeSteps, Steps } from '../../common/steps.ts';
import type { MachineDefinition } from './definition.ts';
import type { ApplyPoint, Draft, Slot, States } from './draft.ts';
import type { Permission } from './permission.ts';
import type { WhenFull } from './when-full.ts';

/**
 * Defines a write operation. It must be deterministic: it may use only the draft and its input. No
 * rule has a default, so that the author of an operation decides each one. See
 * docs/internals/operations.md.
 */
export type OperationRule<
  Input extends FieldCodecs,
  Output extends FieldCodecs,
  Result = MaybeSteps<ValuesOf<Output>>,
> = {
  /** Identifies the operation in log entries. Must never change. */
  readonly code: number;
  /** The feature level that introduced the operation. */
  readonly since: number;
  /** The feature level that this input needs, if that can be higher than `since`. */
  inputLevel?(input: ValuesOf<Input>): number;
  readonly input: Input;
  readonly output: Output;
  /** The rights that the caller needs. Checked before proposing, and again during apply. */
  permission(input: ValuesOf<Input>, states: States): Permission;
  /** Further rights, checked only just before it runs. The retry of a recorded request needs none. */
  permissionToRun?(input: ValuesOf<Input>, draft: Draft): Permission;
  /**
   * Who may propose it. With `clientAlone`, the transaction aborts with `notAlone` if the branch has
   * other operations. Use `leader` if it depends on the leader's clock, configuration or failure
   * detection.
   */
  readonly proposedBy: 'client' | 'clientAlone' | 'leader';
  /** Whether `text` is added to the audit trail, with the caller's name. */
  readonly isAudited: boolean;
  readonly whenFull: WhenFull<NoInfer<ValuesOf<Input>>>;
  /**
   * Estimated memory of a result that a session keeps for retries, beyond one object and the values
   * that `Draft.addResultBytes` counted.
   */
  resultBytes(result: ValuesOf<Output>): number;
  /**
   * Estimates the rows that the operation reads or writes, such as keys or jobs, without scanning
   * them. The leader adds the size of the input, and lets cheap writes pass expensive ones. Unlike
   * the other rules, it is not replicated behaviour. `estimateLeaseEnds` covers the data that other
   * machines have attached to leases.
   */
  cost(
    input: NoInfer<ValuesOf<Input>>,
    states: States,
    estimateLeaseEnds: (leases: readonly number[], states: States) => number,
  ): number;
  /**
   * Applies the operation. Throws `Aborted` to roll back the transaction. If it can touch thousands
   * of rows, it is a generator, and the server may handle heartbeats wherever it yields.
   */
  apply(draft: Draft, operation: ValuesOf<Input>): Result;
  /** Formats the operation as a line of logs.txt. */
  text(operation: ValuesOf<Input>): string;
};

/** Defines a condition that a transaction can test to choose its success or failure branch. */
export type ConditionRule<Input extends FieldCodecs> = {
  readonly code: number;
  readonly since?: number;
  readonly input: Input;
  /** The rights that the caller needs. A condition reveals data, so it counts as a read. */
  permission(input: ValuesOf<Input>, states: States): Permission;
  /** Like the `cost` of an operation. */
  cost(input: NoInfer<ValuesOf<Input>>, states: States): number;
  holds(draft: Draft, condition: ValuesOf<Input>): boolean;
};

/** Time and lease information available to a query in addition to the state. */
export type QueryContext = {
  /** The current time on the replicated clock (log time), in milliseconds. */
  readonly nowMs: number;
  /** The leader's wall-clock time. On a follower, the time of the last applied command. */
  readonly wallMs: number;
  /** Returns a lease's remaining TTL. Undefined on a follower: only the leader tracks deadlines. */
  leaseRemainingMs(lease: number): number | undefined;
  /** The code of the custom state machines that this server has loaded. */
  readonly definitions?: readonly MachineDefinition[] | undefined;
};

/**
 * Why a query cannot be served: the data does not exist yet (`future`), has been compacted
 * (`forgotten`), or is too large to scan (`tooLarge`).
 */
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
export type QueryRule<
  State,
  Input extends FieldCodecs,
  Output extends FieldCodecs,
  Result = MaybeSteps<ValuesOf<Output>>,
> = {
  readonly input: Input;
  readonly output: Output;
  /** The rights that the caller needs. They must cover everything that the query can return. */
  permission(input: ValuesOf<Input>, states: States, level: number): Permission;
  /**
   * Estimates the rows that the query reads, such as keys or jobs, without scanning them. The server
   * spreads expensive queries over time, and lets cheap ones pass. It is not replicated behaviour.
   */
  cost(state: State, query: ValuesOf<Input>, states: States): number;
  /** Formats the query for logging. Defaults to the query's name. */
  text?(query: ValuesOf<Input>): string;
  /**
   * Runs the query; may throw `QueryRefused`. Omitted for queries that the server handles outside
   * the state machine, because they read files or leader-only state. The runtime passes the `states`
   * of all machines. It may be a generator, like the `apply` of an operation.
   */
  execute?(state: State, query: ValuesOf<Input>, view: QueryContext, states?: States): Result;
};

/** Defines a machine's timers: work that becomes due as the replicated clock advances. */
export type TimerRule<State> = {
  /**
   * Returns when the next timer is due on the replicated clock, or undefined if there is none.
   * `clock` gives one instant on both the replicated and the wall clock, to convert between them.
   */
  nextMs(state: State, clock: Pick<ApplyPoint, 'nowMs' | 'wallMs'>): number | undefined;
  /** Fires at most `limit` timers that are due at `draft.at`. Returns how many fired. */
  fire(draft: Draft, limit: number): MaybeSteps<number>;
};

/**
 * Defines how one property of a machine's state is stored in snapshots, as an ordered sequence of
 * encoded records (rows).
 */
export type SnapshotRule<Value> = {
  readonly row: Codec<unknown>;
  /**
   * Returns the records to write to a snapshot, in O(1). Later changes to the state must not affect
   * them.
   */
  capture(value: Value): Iterable<unknown>;
  restore(rows: readonly unknown[]): Value;
  /** Adds rows to a restored value. A section with this rule never holds all its decoded rows at once. */
  extend?(value: Value, rows: readonly unknown[]): Value;
  /**
   * Set if correct replicas can hold different rows. The state hash covers every other section, so
   * its rows must depend only on the log, and not on whether the state was loaded from a snapshot.
   */
  readonly isLocal?: boolean;
  /** Returns a row without the details in which correct replicas can differ, for the state hash. */
  toCompared?(row: unknown): unknown;
};

/** Defines a state property that is recomputed on restore instead of being stored in snapshots. */
export type DerivedRule<State, Value> = {
  /** Called after all persisted properties have been restored, in declaration order. */
  derive(state: State): Value;
};

/** Defines a machine's change feed for watches. Cursors are increasing integers. */
export type ChangeFeedRule<State, Input extends FieldCodecs, Output extends FieldCodecs> = {
  /** The fields of a watcher's filter. */
  readonly input: Input;
  readonly output: Output;
  /** The rights that a watcher needs. They must cover every change that can match the filter. */
  permission(filter: ValuesOf<Input>): Permission;
  /** Returns the cursor of the latest change. */
  cursor(state: State): number;
  /**
   * Returns about `maxBytes` of matching changes after a cursor, and the last cursor they cover.
   * Changes that share a cursor are never split. Throws `QueryRefused` if they were compacted.
   */
  after(
    state: State,
    from: { readonly cursor: number; readonly maxBytes: number },
    filter: ValuesOf<Input>,
    view: QueryContext & { readonly states?: States },
  ): { readonly changes: readonly ValuesOf<Output>[]; readonly through: number };
  /** Like `after`, in parts of bounded size. Needed if very many changes can share a cursor. */
  afterInParts?(
    state: State,
    from: { readonly cursor: number; readonly maxBytes: number },
    filter: ValuesOf<Input>,
    view: QueryContext,
  ): ChangeParts<ValuesOf<Output>>;
};

/** Yields consecutive parts of a list of changes, and returns the last part with its cursor. */
export type ChangeParts<Change> = Generator<
  { readonly changes: readonly Change[] },
  { readonly changes: readonly Change[]; readonly through: number }
>;

/** The first command of a restored cluster: its log position, the leader's time and its feature level. */
export type JumpPoint = {
  readonly index: number;
  readonly term: number;
  readonly wallMs: number;
  readonly level: number;
};

/** A sequence of numbers that clients can hold, such as revisions, IDs or watch cursors. */
export type CounterRule<State> = {
  /** Returns the number that the counter has reached. */
  last(state: State): number;
  /**
   * Continues the counter above `floor` in a restored cluster. The floor exceeds `last` and every
   * number that an earlier cluster has issued.
   */
  jump(state: State, floor: number, at: JumpPoint): State;
};

type OperationRuleMap = Readonly<Record<string, OperationRule<FieldCodecs, FieldCodecs>>>;
type ConditionRuleMap = Readonly<Record<string, ConditionRule<FieldCodecs>>>;
type QueryRuleMap<State> = Readonly<Record<string, QueryRule<State, FieldCodecs, FieldCodecs>>>;

/** The complete definition of a state machine. */
export type MachineRules<State extends object> = {
  /** Identifies the machine in log entries and snapshots. Must never change. */
  readonly code: number;
  /** The feature level that introduced the machine. */
  readonly since: number;
  readonly operations: OperationRuleMap;
  readonly conditions: ConditionRuleMap;
  readonly queries: QueryRuleMap<State>;
  readonly timerRule: TimerRule<State>;
  /**
   * Deletes the data attached to leases that have expired or been revoked. `leases` is ascending,
   * and the result must be the same as that of one call per lease.
   */
  leasesEnded(draft: Draft, leases: readonly number[]): void;
  /**
   * How to snapshot each state property. All are required, because an omitted one would be lost on
   * restart. The keys are written into snapshots and must never be renamed.
   */
  readonly parts: {
    readonly [Part in keyof State]-?: SnapshotRule<State[Part]> | DerivedRule<State, State[Part]>;
  };
  readonly changes: ChangeFeedRule<State, FieldCodecs, FieldCodecs> | undefined;
  /** Further change feeds. A watch selects one as `MACHINE.FEED`. */
  readonly feeds?: Readonly<Record<string, ChangeFeedRule<State, FieldCodecs, FieldCodecs>>>;
  /**
   * Returns the initial state of a cluster restored from a backup. It must fit the snapshot
   * format of the backup's feature level. Below level 15, `counters` do not jump, so new IDs and
   * revisions must exceed `floor`, which depends only on the backup.
   */
  afterRestore(state: State, floor: number): State;
  /** The machine's own counters. Numbers from `draft.nextToken()` need no rule. */
  readonly counters: Readonly<Record<string, CounterRule<State>>>;
  /** Counts the users' data by plural noun, for the reports of `restore` and `recover`. */
  countData(state: State): Readonly<Record<string, number>>;
  /**
   * Estimated memory of the state, for the quota. Runs for every transaction, so it must not scan
   * the state, and must be equal on all replicas (see memory-estimate.ts).
   */
  memoryBytes(state: State, level: number): number;
  /** Returns gauges for status output and monitoring. */
  metrics(state: State): Readonly<Record<string, number>>;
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

export const operation = <Input extends FieldCodecs, Output extends FieldCodecs>(
  rule: OperationRule<Input, Output, ValuesOf<Output>>,
): OperationRule<Input, Output, ValuesOf<Output>> => rule;

export const stepwiseOperation = <Input extends FieldCodecs, Output extends FieldCodecs>(
  rule: OperationRule<Input, Output, Steps<ValuesOf<Output>>>,
): OperationRule<Input, Output, Steps<ValuesOf<Output>>> => rule;

export const condition = <Input extends FieldCodecs>(
  rule: ConditionRule<Input>,
): ConditionRule<Input> => rule;

export const query = <State, Input extends FieldCodecs, Output extends FieldCodecs>(
  rule: QueryRule<State, Input, Output, ValuesOf<Output>>,
): QueryRule<State, Input, Output, ValuesOf<Output>> => rule;

export const stepwiseQuery = <State, Input extends FieldCodecs, Output extends FieldCodecs>(
  rule: QueryRule<State, Input, Output, Steps<ValuesOf<Output>>>,
): QueryRule<State, Input, Output, Steps<ValuesOf<Output>>> => rule;

export const changeFeed = <State, Input extends FieldCodecs, Output extends FieldCodecs>(
  rule: ChangeFeedRule<State, Input, Output>,
): ChangeFeedRule<State, Input, Output> => rule;

/** The `cost` of a request that touches a few rows, or that must never wait, such as a renewal. */
export const unitCost = (): number => 1;

/** The `due` rule of a machine that has no timers. */
export const noTimers: TimerRule<object> = { nextMs: () => undefined, fire: () => 0 };

/** The `leasesEnded` hook of a machine that attaches no data to leases. */
export const noLeases = (): void => undefined;

/**
 * Declares a state property that is stored in snapshots as a sequence of records, each encoded with
 * the `row` codec.
 */
export const persisted = <Value, Row>(rule: {
  readonly row: Codec<Row>;
  readonly capture: (value: Value) => Iterable<Row>;
  readonly restore: (rows: readonly Row[]) => Value;
  readonly extend?: (value: Value, rows: readonly Row[]) => Value;
  readonly isLocal?: boolean;
  readonly toCompared?: (row: Row) => Row;
}): SnapshotRule<Value> => rule as SnapshotRule<Value>;

/** Declares a state property that is stored in snapshots as a single record. */
export const persistedValue = <Value>(
  row: Codec<Value>,
  defaultValue: Value,
): SnapshotRule<Value> =>
  persisted({
    row,
    capture: value => [value],
    restore: rows => rows.at(-1) ?? defaultValue,
  });

/** Declares a number that is not stored while it is 0, so that older servers can read the snapshot. */
export const persistedUnlessZero: SnapshotRule<number> = persisted({
  row: count({ min: 1 }),
  capture: (value: number) => (value === 0 ? [] : [value]),
  restore: rows => rows.at(-1) ?? 0,
});

/** Declares a state property that is recomputed from the others on restore. */
export const derived = <State, Value>(
  derive: (state: State) => Value,
): DerivedRule<State, Value> => ({ derive });

/** Declares a snapshot section for a sorted map whose keys can be derived from its values. */
export const persistedMap = <Value extends object>(
  row: Codec<Value>,
  getKey: (value: Value) => string,
): SnapshotRule<PersistentMap<Value>> =>
  persisted({
    row,
    *capture(map: PersistentMap<Value>) {
      for (const [, value] of map.entries()) yield value;
    },
    restore: rows => PersistentMap.fromSorted(rows.map(value => [getKey(value), value] as const)),
  });

/** Declares a snapshot section for a map of expiring values. `empty` holds the map's rules. */
export const persistedExpiringMap = <Value extends Expiring>(
  row: Codec<Value>,
  empty: ExpiringMap<Value>,
): SnapshotRule<ExpiringMap<Value>> =>
  persisted({
    row,
    capture: (map: ExpiringMap<Value>) => map.values(),
    restore: rows => rows.reduce((map, value) => map.with(value), empty),
  });
