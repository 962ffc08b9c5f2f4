import test from 'ava';
import { absenceError, type Search } from '../../../src/client/connection/no-leader-error.ts';
import { ClusterError, type ClusterErrorCode } from '../../../src/common/errors/cluster-error.ts';
import { clientOfFakes } from '../../fixtures/fake-servers.ts';

const none = { leader: undefined, isFounded: true };
const cases: readonly (readonly [Search, code: ClusterErrorCode, pattern: RegExp])[] = [
  [{ ...none, heard: [], silent: ['n0', 'n1'] }, 'noLeader', /none of n0, n1 responded/],
  [{ ...none, heard: ['n0'], silent: ['n1', 'n2'] }, 'noLeader', /no quorum, cannot reach n1, n2$/],
  [{ ...none, heard: ['n0', 'n1'], silent: ['n2'] }, 'noLeader', /n0, n1 responded .* elected/],
  [
    { ...none, heard: ['n0', 'n1'], silent: ['n2'], isFounded: false },
    'noLeader',
    /not bootstrapped yet: waiting for n2$/,
  ],
  [
    { ...none, heard: ['n0'], silent: ['n1'], leader: 'n0' },
    'overloaded',
    /^the leader n0 did not/,
  ],
];

test('the no-leader error explains the result of the last search', t => {
  for (const [search, code, words] of cases) {
    const error = absenceError(search);
    t.is(error.code, code);
    t.regex(error.message, words);
  }
});

test('an unresponsive leader is reported as overloaded, not as noLeader', async t => {
  const leader = {
    DescribeServer: (_: unknown, callback: (error: null, reply: object) => void) =>
      callback(null, { description: { server: 'n0', leadsTerm: 1, facts: [] } }),
    Queries: () => undefined,
  };
  const client = await clientOfFakes(t, [leader as never]);
  const read = client.query('leases.keepAlive', { leases: [1] }, { consistency: 'lease' }, 200);
  const error = await t.throwsAsync(read, { instanceOf: ClusterError });
  t.like(error, { code: 'overloaded', outcome: 'rejected' });
  t.regex(error?.message ?? '', /^the leader n0/);
});
