import test from 'ava';
import { assertReady } from '../../../src/gateway/cluster/readiness.ts';
import { buildView } from '../../client/cluster/health-cases.ts';

const view = buildView({
  n0: {},
  n1: {},
  n2: { own: { role: 'fresh' } },
  n3: { member: { isVoter: false, directoryId: undefined } },
  n4: { member: { isVoter: false } },
});

test('the readiness check passes for a standalone gateway, a voter and a learner', t => {
  for (const server of [undefined, 'n1', 'n4']) t.notThrows(() => assertReady(view, server));
});

test('a server is not ready if it was wiped, has not joined yet or is unknown to the cluster', t => {
  for (const server of ['n2', 'n3', 'n9']) {
    t.throws(() => assertReady(view, server), { code: 'notMember', message: new RegExp(server) });
  }
});
