import type { Condition, Operation } from '../../machines/runtime/registry.ts';
import type { Transaction, TransactionResult } from '../../machines/runtime/transaction.ts';
import { ModelAborted, ModelDraft, type ModelMoment, type ModelStates } from './model-draft.ts';
import { models } from './models.ts';

/* Runs transactions and queries across all reference models. */

/** Returns the state of all models for an empty log. */
export const emptyStates = (): ModelStates => ({
  states: Object.fromEntries(models.map(model => [model.name, model.create()])),
  token: 0,
});

export const draftAt = (at: ModelMoment, states: ModelStates): ModelDraft =>
  new ModelDraft(at, states, leaseEnded);

function leaseEnded(draft: ModelDraft, lease: number): void {
  for (const model of models) model.leaseEnded(draft, lease);
}

const modelOf = (name: string) => {
  const model = models.find(one => name.startsWith(`${one.name}.`));
  if (model === undefined) throw new RangeError(`no reference model handles ${name}`);
  return model;
};

/** Runs a transaction on the draft. The caller must discard the draft if the transaction aborts. */
export function resultOf(
  draft: ModelDraft,
  { compare, success, failure }: Transaction,
): TransactionResult {
  const succeeded = compare.every(condition => holds(draft, condition));
  const answers: object[] = [];
  try {
    for (const operation of succeeded ? success : failure) {
      answers.push(operate(draft, operation));
    }
  } catch (error) {
    if (!(error instanceof ModelAborted)) throw error;
    return { type: 'aborted', place: answers.length, reason: error.reason };
  }
  return { type: 'done', succeeded, answers } as TransactionResult;
}

/** Commits the draft's transaction and returns the resulting state. */
export function passed(draft: ModelDraft): ModelStates {
  const after = draftAt(draft.at, draft);
  for (const model of models) model.passed(after);
  return { states: after.states, token: after.token };
}

const holds = (draft: ModelDraft, condition: Condition): boolean =>
  modelOf(condition.on).conditions[condition.on]?.(draft, condition as never) ?? false;

/** Runs one operation and returns its result, tagged with `op`. May throw `ModelAborted`. */
export const operate = (draft: ModelDraft, operation: Operation): object => ({
  ...modelOf(operation.op).operations[operation.op]?.(draft, operation as never),
  op: operation.op,
});

/** Returns the expected result of a query, or undefined if the model does not implement it. */
export const answerOf = (draft: ModelDraft, name: string, query: object): unknown =>
  modelOf(name).queries[name]?.(draft, query as never);
