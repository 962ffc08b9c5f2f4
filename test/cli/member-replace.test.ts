import test from 'ava';
import { RequestProblem } from '../../src/api/core/problem.ts';
import { submitReplacement } from '../../src/cli/cluster/member.ts';
import { Api } from '../../src/cli/support/api.ts';
import { isDirectoryInUse } from '../../src/gateway/cluster/member-routes.ts';
import { directoryIdFor, nodeId } from '../consensus/fixtures.ts';

/** Replaces a member that does not respond. The first request is refused. Returns the sent bodies. */
async function replace(gossipAgeMs: number): Promise<unknown[]> {
  const bodies: unknown[] = [];
  const members = [{ id: 'n1', reachable: false, age_ms: gossipAgeMs }];
  const api = new Api({} as never, ({ method, body }) =>
    method === 'POST' && bodies.push(body) === 1
      ? Promise.reject(new RequestProblem('stillThere', '', ''))
      : Promise.resolve(JSON.stringify({ members })),
  );
  await submitReplacement(api, 'n1', { force: false });
  return bodies;
}

test('member replace refuses a member that does not respond but still gossips', async t => {
  await t.throwsAsync(replace(0), { message: /n1 is still running .*--force/ });
});

test('member replace waits without force until the leader misses a stopped member', async t => {
  t.deepEqual(await replace(3_600_000), ['{"force":false}', '{"force":false}']);
});

test('recent gossip protects a data directory while no leader responds', t => {
  const [id, directoryId] = [nodeId('n1'), directoryIdFor('n1')];
  const isInUse = (ageMs: number) => {
    const members = [{ id, reachable: false, isFollowing: false, ageMs, fact: { directoryId } }];
    return isDirectoryInUse({ members, gossipTimeoutMs: 1000 } as never, id, directoryId);
  };
  t.deepEqual([100, 1001].map(isInUse), [true, false]);
});
