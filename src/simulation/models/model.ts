import type { Condition, Operation, OperationResult } from '../../machines/runtime/registry.ts';
import type { Random } from '../core/random.ts';
import type { ModelDraft } from './model-draft.ts';

/** Input for generating random operations. It exposes model state that a real client cannot see. */
export type GeneratorContext = {
  /** The client's name as a lock holder or worker. */
  readonly holder: string;
  /** A unique value to write. */
  readonly value: string;
  /** The base TTL for generated leases and jobs. */
  readonly ttlMs: number;
  /** The state of all models after the last committed entry. */
  readonly draft: ModelDraft;
};

type OperationName<Name extends string> = Extract<Operation['op'], `${Name}.${string}`>;
type ConditionName<Name extends string> = Extract<Condition['on'], `${Name}.${string}`>;

/** A query name and its arguments. */
export type NamedQuery = { readonly name: string; readonly query: object };

/**
 * The reference model of a state machine: a naive implementation of its documented behaviour, using
 * immutable data and linear scans. It generates random operations and computes their expected
 * results. Omitting an operation is a compile error.
 */
export type MachineModel<Name extends string> = Omit<
  AnyModel,
  'name' | 'operations' | 'conditions'
> & {
  readonly name: Name;
  readonly operations: {
    readonly [Op in OperationName<Name>]: (
      draft: ModelDraft,
      operation: Extract<Operation, { readonly op: Op }>,
    ) => Omit<Extract<OperationResult, { readonly op: Op }>, 'op'>;
  };
  readonly conditions: {
    readonly [On in ConditionName<Name>]: (
      draft: ModelDraft,
      condition: Extract<Condition, { readonly on: On }>,
    ) => boolean;
  };
};

/** A reference model without its machine-specific types. */
export type AnyModel = {
  readonly name: string;
  create(): object;
  readonly operations: Readonly<Record<string, (draft: ModelDraft, operation: never) => object>>;
  readonly conditions: Readonly<Record<string, (draft: ModelDraft, condition: never) => boolean>>;
  /** Queries that depend only on the state, keyed by full name, such as `keys.range`. */
  readonly queries: Readonly<Record<string, (draft: ModelDraft, query: never) => unknown>>;
  /** Runs the timers that are due at the draft's time. */
  due(draft: ModelDraft): void;
  leaseEnded(draft: ModelDraft, lease: number): void;
  /** Finalizes the state after a successful transaction. */
  passed(draft: ModelDraft): void;
  /** Generates a random operation. */
  operation(random: Random, context: GeneratorContext): Operation;
  condition(random: Random, context: GeneratorContext): Condition | undefined;
  question(random: Random, context: GeneratorContext): NamedQuery;
};
