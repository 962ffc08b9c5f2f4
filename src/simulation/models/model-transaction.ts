import type { Condition, Operation } from '../../machines/runtime/registry.ts';
import type { Transaction, TransactionResult } from '../../machines/runtime/transaction.ts';
import { followJobs } from './bullmq/follow.ts';
import { type EntryContext, ModelAborted, ModelDraft, type ModelStates } from './model-draft.ts';
import { models } from './models.ts';

/* Runs transactions and queries across all reference models. */

/** Returns the state of all models for an empty log. */
export const createEmptyStates = (): ModelStates => ({
  states: Object.fromEntries(models.map(model => [model.name, model.create()])),
  token: 0,
});

export const createModelDraft = (at: EntryContext, states: ModelStates): ModelDraft =>
  new ModelDraft(at, states, notifyLeaseEnded);

function notifyLeaseEnded(draft: ModelDraft, lease: number): void {
  for (const model of models) model.leaseEnded(draft, lease);
}

const findModel = (name: string) => {
  const model = models.find(candidate => name.startsWith(`${candidate.name}.`));
  if (model === undefined) throw new RangeError(`no reference model handles ${name}`);
  return model;
};

/** Runs a transaction on the draft. The caller must discard the draft if the transaction aborts. */
export function runModelTransaction(
  draft: ModelDraft,
  { compare, success, failure }: Transaction,
): TransactionResult {
  const succeeded = compare.every(condition => evaluateCondition(draft, condition));
  if (draft.effects?.succeeded !== succeeded) draft.effects = undefined;
  const results: object[] = [];
  try {
    const branch = succeeded ? success : failure;
    for (const operation of branch) {
      draft.require(operation.op !== 'etcd.import' || branch.length === 1, 'notAlone');
      results.push(runModelOperation(draft, operation));
    }
  } catch (error) {
    if (!(error instanceof ModelAborted)) throw error;
    return { type: 'aborted', place: results.length, reason: error.reason };
  }
  followJobs(draft);
  return { type: 'done', succeeded, answers: results } as TransactionResult;
}

/** Commits the draft's transaction and returns the resulting state. */
export function commitDraft(draft: ModelDraft): ModelStates {
  const committedDraft = createModelDraft(draft.at, draft);
  for (const model of models) model.passed(committedDraft);
  return { states: committedDraft.states, token: committedDraft.token };
}

const evaluateCondition = (draft: ModelDraft, condition: Condition): boolean =>
  findModel(condition.on).conditions[condition.on]?.(draft, condition as never) ?? false;

/** Runs one operation and returns its result, tagged with `op`. May throw `ModelAborted`. */
export const runModelOperation = (draft: ModelDraft, operation: Operation): object => ({
  ...findModel(operation.op).operations[operation.op]?.(draft, operation as never),
  op: operation.op,
});

/** Returns the expected result of a query, or undefined if the model does not implement it. */
export const runModelQuery = (draft: ModelDraft, name: string, query: object): unknown =>
  findModel(name).queries[name]?.(draft, query as never);
