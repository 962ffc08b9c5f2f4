import test from 'ava';
import { abortProblem } from '../../src/api/abort-problem.ts';
import { runOperations } from '../../src/cli/journal/journal.ts';
import { confirmTrim } from '../../src/cli/journal/trim.ts';
import { Api } from '../../src/cli/support/api.ts';
import { ClusterError } from '../../src/common/errors/cluster-error.ts';

const failWith = (error: Error) => new Api({} as never, () => Promise.reject(error));

test('the error of a journal command names no position in its transaction', async t => {
  const { message } = abortProblem('leaseNotFound');
  await t.throwsAsync(runOperations(failWith(abortProblem('leaseNotFound', 0)), ['{}']), {
    message,
  });
});

test('trim asks first, and only if a dry run finds a consumer that needs the entries', async t => {
  const withConsumers = (...consumers: string[]) =>
    new Api({} as never, ({ body }) => {
      t.is(body, '{"before":3,"dryRun":true}');
      return Promise.resolve(JSON.stringify({ trimmed: 2, first_kept: 3, consumers }));
    });
  const trim = (api: Api, isAccepted: boolean) =>
    confirmTrim(api, { before: 3 }, question => {
      t.regex(question, /would trim 2 entries.*"billing"/s);
      return Promise.resolve(isAccepted);
    });
  await t.throwsAsync(trim(withConsumers('billing'), false), { message: /nothing was changed/ });
  await trim(withConsumers('billing'), true);
  await trim(withConsumers(), false);
  await trim(failWith(new ClusterError('level', '')), false);
  await t.throwsAsync(trim(failWith(new ClusterError('noLeader', '')), true), { code: 'noLeader' });
});
