import test from 'ava';
import { abortProblem } from '../../src/api/abort-problem.ts';
import { previewLoss } from '../../src/cli/journal/trim.ts';
import { Api } from '../../src/cli/support/api.ts';
import { runOperations } from '../../src/cli/support/run-transaction.ts';
import { ClusterError } from '../../src/common/errors/cluster-error.ts';

const failWith = (error: Error) => new Api({} as never, () => Promise.reject(error));

test('the error of a journal command names no position in its transaction', async t => {
  const { message } = abortProblem('leaseNotFound');
  await t.throwsAsync(runOperations(failWith(abortProblem('leaseNotFound', 0)), ['{}']), {
    message,
  });
});

test('trim warns first, and only if a dry run finds a consumer that needs the entries', async t => {
  const withConsumers = (...consumers: string[]) =>
    new Api({} as never, ({ body }) => {
      t.is(body, '{"before":3,"dryRun":true}');
      return Promise.resolve(JSON.stringify({ trimmed: 2, first_kept: 3, consumers }));
    });
  const preview = (api: Api) => previewLoss(api, { before: 3 });
  t.regex((await preview(withConsumers('billing'))) ?? '', /would trim 2 entries.*"billing"/s);
  t.is(await preview(withConsumers()), undefined);
  await t.throwsAsync(preview(failWith(new ClusterError('noLeader', ''))), { code: 'noLeader' });
});
