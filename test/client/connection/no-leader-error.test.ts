import test from 'ava';
import {
  createNoLeaderError,
  type LeaderSearch,
} from '../../../src/client/connection/no-leader-error.ts';
import { ClusterError, type ClusterErrorCode } from '../../../src/common/errors/cluster-error.ts';
import { connectToFakeServers } from '../../fixtures/fake-servers.ts';

const leaderless = { leader: undefined, isBootstrapped: true };
const cases: readonly (readonly [LeaderSearch, code: ClusterErrorCode, pattern: RegExp])[] = [
  [{ ...leaderless, responded: [], silent: ['n0', 'n1'] }, 'noLeader', /none of n0, n1 responded/],
  [
    { ...leaderless, responded: ['n0'], silent: ['n1', 'n2'] },
    'noLeader',
    /no quorum, cannot reach n1, n2$/,
  ],
  [
    { ...leaderless, responded: ['n0', 'n1'], silent: ['n2'] },
    'noLeader',
    /n0, n1 responded .* elected/,
  ],
  [
    { ...leaderless, responded: ['n0', 'n1'], silent: ['n2'], isBootstrapped: false },
    'noLeader',
    /not bootstrapped yet: waiting for n2$/,
  ],
  [
    { ...leaderless, responded: ['n0'], silent: ['n1'], leader: 'n0' },
    'overloaded',
    /^the leader n0 did not/,
  ],
];

test('createNoLeaderError names the cause: no server reachable, no quorum, no leader elected, not bootstrapped, or leader unresponsive', t => {
  for (const [search, code, pattern] of cases) {
    const error = createNoLeaderError(search);
    t.is(error.code, code);
    t.regex(error.message, pattern);
  }
});

test('a query fails with overloaded, not noLeader, when the client finds the leader but the leader does not answer in time', async t => {
  const leader = {
    DescribeServer: (_: unknown, callback: (error: null, reply: object) => void) =>
      callback(null, { description: { server: 'n0', leadsTerm: 1, facts: [] } }),
    Queries: () => undefined,
  };
  const client = await connectToFakeServers(t, [leader as never]);
  const read = client.query('leases.keepAlive', { leases: [1] }, { consistency: 'lease' }, 200);
  const error = await t.throwsAsync(read, { instanceOf: ClusterError });
  t.like(error, { code: 'overloaded', outcome: 'rejected' });
  t.regex(error?.message ?? '', /^the leader n0/);
});
