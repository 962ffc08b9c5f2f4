import { setTimeout as wait } from 'node:timers/promises';
import test from 'ava';
import { pollMajority } from '../../src/client/cluster/poll-majority.ts';
import { ClusterError } from '../../src/common/errors/cluster-error.ts';

const members = ['n0', 'n1', 'n2', 'n3'].map(id => ({ id, isVoter: id !== 'n3' }));
const config = { members } as never;
const hung = new Promise<never>(() => undefined);
const respond = (server: string) => Promise.resolve({ server, config } as never);
const poll = (...requests: Promise<never>[]) => pollMajority(requests, () => config, 0);

test('a poll ends without a hung voter', async t => {
  await t.notThrowsAsync(poll(respond('n0'), respond('n1'), hung));
});

test('a poll waits for a slow voter if only a non-voter or a wiped server could replace it', async t => {
  t.plan(1);
  const wiped = Promise.resolve({ server: 'n1' } as never);
  const slow = wait(50).then(() => t.pass() && respond('n2'));
  await poll(respond('n0'), wiped, slow, respond('n3'));
});

test('a poll ignores an unreachable server, but not a refused token', async t => {
  await poll(Promise.reject(new ClusterError('serverUnreachable', '')));
  const refused = new ClusterError('unauthenticated', '');
  await t.throwsAsync(poll(Promise.reject(refused)), { is: refused });
});
