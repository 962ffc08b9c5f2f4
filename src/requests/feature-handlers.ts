import { isTracedAppend, withoutTrace } from '../api/journal/append-operation.ts';
import type { Operation } from '../machines/runtime/registry.ts';
import type { Transaction } from '../machines/runtime/transaction.ts';
import { hasManyJobs, hasOlderForm, toOlderForm } from './jobs.ts';

/* What the features add to the sending of a transaction. */

/** How to send an operation to a cluster that is below its feature level. */
export type OlderForm = {
  readonly applies: (operation: Operation) => boolean;
  /** Returns other operations unchanged. */
  readonly convert: (operation: Operation) => Operation;
};

/** The newest feature goes first, because a cluster that lacks it may have the others. */
export const olderForms: readonly OlderForm[] = [
  { applies: isTracedAppend, convert: withoutTrace },
  { applies: hasOlderForm, convert: toOlderForm },
];

/** Whether encoding the transaction in one step would hold up other requests. */
export const isSlowToEncode = (transaction: Transaction): boolean => hasManyJobs(transaction);
