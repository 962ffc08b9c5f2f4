import { type Codec, encode, type FieldCodecs } from '../../common/codec/codec.ts';
import {
  count,
  fields,
  flag,
  list,
  oneOf,
  optional,
  pausable,
  refined,
  text,
  type Variant,
} from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { isSteps, type Steps } from '../../common/steps.ts';
import { Aborted, type Draft, reasonMaxBytes, type States } from '../contract/draft.ts';
import { type ConditionRule, type OperationRule, unitCost } from '../contract/machine.ts';
import { needs, type Permission } from '../contract/permission.ts';
import { estimateLeaseEnds } from '../kv/costs.ts';
import { type Condition, machines, type Operation, type OperationResult } from './registry.ts';

/** Maximum total number of operations and conditions in one transaction. */
export const operationsMax = 1000;
/** Size of each machine's range of operation and condition codes. Part of the log format. */
const codesPerMachine = 128;

/** Atomically runs `success` if every condition holds, and `failure` otherwise. */
export type Transaction = {
  readonly compare: readonly Condition[];
  readonly success: readonly Operation[];
  readonly failure: readonly Operation[];
};

/** Wraps one operation in an unconditional transaction. */
export const singleOperation = (operation: Operation): Transaction => ({
  compare: [],
  success: [operation],
  failure: [],
});

/** The outcome of a transaction: the results of its operations, or the reason it aborted. */
export type TransactionResult =
  | {
      readonly type: 'done';
      /** Whether the success branch ran. */
      readonly succeeded: boolean;
      readonly answers: readonly OperationResult[];
    }
  /**
   * The transaction had no effect. `place` is the index of the failed operation in its branch, or
   * undefined if a condition could not be evaluated.
   */
  | { readonly type: 'aborted'; readonly place: number | undefined; readonly reason: string };

type IndexedRules<Rule> = ReadonlyMap<
  string,
  Rule & { readonly number: number; readonly since: number }
>;

/**
 * Indexes all machines' operations or conditions by qualified name, and assigns their log codes.
 */
function indexRules<Rule extends { readonly code: number; readonly since?: number }>(
  getRules: (machine: (typeof machines)[number]) => Readonly<Record<string, Rule>>,
): IndexedRules<Rule> {
  return new Map(
    machines.flatMap(machine =>
      Object.entries(getRules(machine)).map(([name, rule]) => {
        const logCode = codesPerMachine * machine.code + rule.code;
        return [
          `${machine.name}.${name}`,
          { number: logCode, ...rule, since: rule.since ?? machine.since },
        ];
      }),
    ),
  );
}

const operationRules = indexRules<OperationRule<FieldCodecs, FieldCodecs>>(
  ({ operations }) => operations,
);
const conditionRules = indexRules<ConditionRule<FieldCodecs>>(({ conditions }) => conditions);

function getRule<Rule>(rules: ReadonlyMap<string, Rule>, name: string): Rule {
  const rule = rules.get(name);
  if (rule === undefined) throw new RangeError(`unknown operation or condition "${name}"`);
  return rule;
}

/** Returns the declaration of an operation, or of the operation that produced a result. */
export const getOperationRule = ({
  op,
}: Pick<Operation, 'op'>): OperationRule<FieldCodecs, FieldCodecs> => getRule(operationRules, op);

const toVariants = <Rule extends { readonly number: number }>(
  rules: ReadonlyMap<string, Rule>,
  getCodecs: (rule: Rule) => FieldCodecs,
): Record<string, Variant> =>
  Object.fromEntries(
    [...rules].map(([name, rule]) => [
      name,
      { code: rule.number, shape: fields(getCodecs(rule)) as Codec<unknown> },
    ]),
  );

export const operationCodec = oneOf<Operation>(
  'op',
  toVariants(operationRules, ({ input }) => input),
);
const operationResultCodec = oneOf<OperationResult>(
  'op',
  toVariants(operationRules, ({ output }) => output),
);
const conditionCodec = oneOf<Condition>(
  'on',
  toVariants(conditionRules, ({ input }) => input),
);

const listLimit = { max: operationsMax };
const conditionsCodec = list(conditionCodec, listLimit);
const encodedOperations = new WeakMap<Operation, Buffer>();
const operationsCodec = list(
  pausable<Operation>({
    ...operationCodec,
    write(writer, operation) {
      const bytes = encodedOperations.get(operation);
      if (bytes === undefined) operationCodec.write(writer, operation);
      else writer.raw(bytes);
    },
  }),
  listLimit,
);

/** Encodes one operation per step, so that encoding the transaction later only copies bytes. */
export function* encodeAhead({ success, failure }: Transaction): Steps<void> {
  for (const operation of [...success, ...failure]) {
    yield;
    encodedOperations.set(operation, encode(operationCodec, operation));
  }
}

export const transactionCodec: Codec<Transaction> = refined(
  fields({ compare: conditionsCodec, success: operationsCodec, failure: operationsCodec }),
  ({ compare, success, failure }) =>
    compare.length + success.length + failure.length <= operationsMax,
  `more than ${operationsMax} operations in one transaction`,
);

export const transactionResultVariants: Record<TransactionResult['type'], Variant> = {
  done: {
    code: 1,
    shape: fields({ succeeded: flag, answers: list(operationResultCodec, listLimit) }),
  },
  aborted: {
    code: 2,
    shape: fields({ place: optional(count()), reason: text({ max: reasonMaxBytes }) }),
  },
};

/** Returns the feature level that a server needs to apply the transaction. */
export function requiredFeatureLevel({ compare, success, failure }: Transaction): number {
  let level = 0;
  for (const { on } of compare as readonly { readonly on: string }[])
    level = Math.max(level, getRule(conditionRules, on).since);
  for (const operation of [...success, ...failure]) {
    const { since, inputLevel } = getOperationRule(operation);
    level = Math.max(level, since, inputLevel?.(operation) ?? 0);
  }
  return level;
}

/** Estimates the rows that a transaction touches, in its conditions and its more expensive branch. */
export function transactionCost(
  states: States,
  { compare, success, failure }: Transaction,
): number {
  let rows = Math.max(branchCost(states, success), branchCost(states, failure));
  for (const comparison of compare)
    rows += Math.max(1, getRule(conditionRules, comparison.on).cost(comparison, states));
  return rows;
}

/** Whether the operation costs one row in every state. */
export const hasUnitCost = (operation: Operation): boolean =>
  getOperationRule(operation).cost === unitCost;

function branchCost(states: States, operations: readonly Operation[]): number {
  let rows = 0;
  for (const operation of operations)
    rows += Math.max(1, getOperationRule(operation).cost(operation, states, estimateLeaseEnds));
  return rows;
}

/** Formats an operation as a line of logs.txt. */
export const formatOperation = (operation: Operation): string =>
  getOperationRule(operation).text(operation);

export const isAudited = (operation: Operation): boolean => getOperationRule(operation).isAudited;

export const operationPermission = (states: States, operation: Operation): Permission =>
  getOperationRule(operation).permission(operation, states);

export const getPermissionToRun = (draft: Draft, operation: Operation): Permission | undefined =>
  getOperationRule(operation).permissionToRun?.(operation, draft);

/**
 * Returns the permission that a transaction requires. It covers both branches, because the branch
 * that will run is unknown until the transaction is applied.
 */
export function transactionPermission(
  states: States,
  { compare, success, failure }: Transaction,
): Permission {
  const requiredPermissions: Permission[] = [];
  for (const condition of compare) {
    requiredPermissions.push(getRule(conditionRules, condition.on).permission(condition, states));
  }
  for (const operation of success) requiredPermissions.push(operationPermission(states, operation));
  for (const operation of failure) requiredPermissions.push(operationPermission(states, operation));
  return needs.all(requiredPermissions);
}

/** Callbacks around each operation of a transaction. They may throw `Aborted`. */
export type OperationHooks = {
  before(draft: Draft, operation: Operation, index: number): void;
  after(draft: Draft, operation: Operation, result: OperationResult): void;
};

/**
 * Runs a transaction in a fresh draft, with at least one step per operation. The caller must commit
 * the draft if the result is `done`.
 */
export function* transact(
  draft: Draft,
  { compare, success, failure }: Transaction,
  hooks?: OperationHooks,
): Steps<TransactionResult> {
  // Index of the current operation. Undefined while the conditions are evaluated.
  let operationIndex: number | undefined;
  try {
    draft.succeeded = compare.length === 0 || conditionsHold(draft, compare);
    const branch = draft.succeeded ? success : failure;
    if (branch.length > 1 && draft.level >= featureLevels.outcomeRoom)
      draft.completesJob = branch.some(
        ({ op }) => op === 'jobs.finish' || op === 'jobs.finishStep',
      );
    // Sessions keep the results, and `push` would allocate spare room.
    const results = new Array<OperationResult>(branch.length);
    for (let index = 0; index < branch.length; index += 1) {
      const operation = branch[index] as Operation;
      operationIndex = index;
      if (branch.length > 1)
        draft.require(getOperationRule(operation).proposedBy !== 'clientAlone', 'notAlone');
      hooks?.before(draft, operation, index);
      const applied = getOperationRule(operation).apply(draft, operation);
      const result = toResult(operation, isSteps(applied) ? yield* applied : applied);
      hooks?.after(draft, operation, result);
      results[index] = result;
      yield;
    }
    draft.checkQuota();
    return { type: 'done', succeeded: draft.succeeded, answers: results };
  } catch (error) {
    if (!(error instanceof Aborted)) throw error;
    yield* draft.abortInSteps();
    return { type: 'aborted', place: operationIndex, reason: error.reason };
  }
}

export const conditionsHold = (draft: Draft, conditions: readonly Condition[]): boolean =>
  conditions.every(condition =>
    getRule(conditionRules, (condition as { on: string }).on).holds(draft, condition),
  );

/** The output of an operation is a fresh object, so `op` is added in place to avoid a copy. */
function toResult({ op }: Operation, output: Record<string, unknown>): OperationResult {
  output['op'] = op;
  return output as OperationResult;
}
