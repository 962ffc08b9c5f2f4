import test from 'ava';
import { abortProblem } from '../../src/api/abort-problem.ts';
import { Api } from '../../src/cli/support/api.ts';
import { runOperations } from '../../src/cli/support/run-transaction.ts';

const failWith = (error: Error) => new Api({} as never, () => Promise.reject(error));

test('the error of a journal command names no position in its transaction', async t => {
  const { message } = abortProblem('leaseNotFound');
  await t.throwsAsync(runOperations(failWith(abortProblem('leaseNotFound', 0)), ['{}']), {
    message,
  });
});
