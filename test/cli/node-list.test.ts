import test from 'ava';
import { readListedInstances } from '../../src/cli/services/direct-requests.ts';
import { ClusterError } from '../../src/common/errors/cluster-error.ts';

const failWith = (code: ClusterError['code']) => ({
  query: () => Promise.reject(new ClusterError(code, 'the query failed')),
});

test('node list queries instances only for --json, and tolerates only an access error', async t => {
  t.is(await readListedInstances(failWith('serverUnreachable'), {}), undefined);
  t.is(await readListedInstances(failWith('permissionDenied'), { json: true }), undefined);
  await t.throwsAsync(readListedInstances(failWith('serverUnreachable'), { json: true }), {
    code: 'serverUnreachable',
  });
});
