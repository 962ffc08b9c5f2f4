import { withoutOperationIndex } from '../../api/core/problem.ts';
import type { RequestOptions } from '../../sdk/session/session.ts';
import type { Api } from './api.ts';

/** Runs operations, given as JSON, in one transaction, and returns their results. */
export async function runOperations(
  api: Api,
  operations: readonly string[],
  options?: RequestOptions,
): Promise<readonly object[]> {
  const text = `{"then":[${operations.join()}]}`;
  try {
    return (await api.call('POST /v1/txn', { text, expects: 'results' }, options)).results;
  } catch (error) {
    // The user has written no transaction, so a position in it means nothing.
    throw withoutOperationIndex(error);
  }
}
