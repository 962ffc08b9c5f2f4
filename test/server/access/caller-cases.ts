import assert from 'node:assert/strict';
import type { ClusterClient } from '../../../src/client/cluster-client.ts';
import { JobClaims } from '../../../src/client/jobs/claims.ts';
import { CompletionWaiters } from '../../../src/client/jobs/completion-waiters.ts';
import { LockWaiters } from '../../../src/client/kv/lock-waiters.ts';
import { createToken } from '../../../src/security/token.ts';
import { putKey } from '../../fixtures/commands.ts';
import { addJob } from '../../fixtures/state-fillers.ts';
import { until } from '../../fixtures/until.ts';
import { grants } from '../../machines/auth/secured-log.ts';
import {
  execute,
  leaseRead,
  outcome,
  read,
  type ServerCase,
  timeoutMs,
  watchPrefix,
} from './secured-servers.ts';

const { signal } = new AbortController();
const waitFor = <T>(description: string, poll: Parameters<typeof until<T>>[1]) =>
  until(description, poll, timeoutMs);

async function acquire(client: ClusterClient, holder: string) {
  const request = { lock: 'mine/l', holder, ttlMs: 60_000 };
  const result = await execute(client, {
    op: 'keys.acquire',
    ...request,
    lease: undefined,
    waits: true,
  });
  assert.ok(result?.op === 'keys.acquire');
  const { token = 0, ticket = 0, lease = 0, revision } = result;
  return { ...request, token, ticket, lease, revision, isPrivate: true };
}

/** Several callers behind one gateway client. */
export const callerCases: readonly ServerCase[] = [
  {
    title:
      'requests of different callers are batched in one message, and a denied request does not fail the others',
    run: async servers => {
      const { gateway } = servers;
      const a = (await servers.addUser('a', ['keys:write:a/', 'keys:read:a/'])).view;
      const b = (await servers.addUser('b', ['keys:write:b/', 'keys:read:b/'])).view;
      const messagesBefore = gateway.sent.messages;
      await Promise.all([execute(a, putKey('a/', '')), execute(b, putKey('b/', ''))]);
      assert.equal(gateway.sent.messages, messagesBefore + 1);
      const requests = [
        [a, 'a/1', 'ok'],
        [b, 'a/2', 'permissionDenied'],
        [gateway.withToken(createToken().token), 'a/3', 'unauthenticated'],
        [b, 'b/4', 'ok'],
        [gateway.withToken(undefined), 'a/5', 'unauthenticated'],
        [gateway, 'a/6', 'permissionDenied'],
        [servers.admin.withToken(undefined), 'a/7', 'unauthenticated'],
      ] as const;
      const expected = requests.map(([, , code]) => code);
      assert.deepEqual(
        await Promise.all(requests.map(([view, key]) => outcome(execute(view, putKey(key, ''))))),
        expected,
      );
      assert.deepEqual(
        await Promise.all(requests.map(([view, key]) => outcome(read(view, key)))),
        expected,
      );
      assert.deepEqual(
        (await read(a, 'a/')).answer.items.map(({ key }) => key),
        ['a/', 'a/1'],
      );
      await assert.rejects(execute(b, putKey('a/2', '')), /lacks keys:write on "a\/2"/);
    },
  },
  {
    title: 'revoking a token ends its watches and pending reads before they see a later write',
    run: async servers => {
      const { view, token, revoke } = await servers.addUser('r', ['keys:read:r/', 'keys:write:r/']);
      const direct = servers.connect({ token });
      const watches = [view, direct].map(client => watchPrefix(client, 'r/'));
      await execute(direct, putKey('r/before', ''));
      await waitFor('the first change', () => watches.every(({ keys }) => keys.length === 1));
      const minIndex = (await read(view, 'r/')).view.appliedIndex + 10;
      const pendingRead = outcome(
        read(view, 'r/', { consistency: 'local', server: 'n0', minIndex }),
      );
      await read(view, 'r/');
      await revoke();
      for (let count = 0; count < 10; count += 1)
        await execute(servers.admin, putKey('r/after', ''));
      assert.equal(await pendingRead, 'unauthenticated');
      for (const watch of watches) {
        assert.equal(await waitFor('the end', () => watch.ended), 'unauthenticated');
        assert.deepEqual(watch.keys, ['r/before']);
      }
      for (const client of [view, direct]) {
        const revoked = { code: 'unauthenticated', message: /revoked/ };
        await assert.rejects(read(client, 'r/'), revoked);
        await assert.rejects(execute(client, putKey('r/late', '')), revoked);
      }
    },
  },
  {
    title: "each multiplexed watch uses its own caller's permissions, even after a role change",
    run: async servers => {
      const wide = await servers.addUser('wide', ['keys:read']);
      const narrow = await servers.addUser('narrow', ['keys:read:m/']);
      const dedicatedWatches = Array.from({ length: 64 }, () => watchPrefix(wide.view, 'unused'));
      const [kept, lost] = [watchPrefix(wide.view, 'm/'), watchPrefix(wide.view, 'x/')];
      const allowed = watchPrefix(narrow.view, 'm/');
      for (const key of ['m/1', 'x/1']) await execute(servers.admin, putKey(key, ''));
      await waitFor('the changes', () =>
        [kept, lost, allowed].every(({ keys }) => keys.length > 0),
      );
      // Start at the newest revision: replaying history would use a separate stream.
      const denied = watchPrefix(narrow.view, 'x/', (await read(wide.view, 'x/')).answer.revision);
      await execute(servers.admin, putKey('x/2', ''));
      assert.equal(
        await waitFor('the denial', () => denied.ended ?? denied.keys[0]),
        'permissionDenied',
      );
      await execute(servers.admin, {
        op: 'auth.putRole',
        name: 'wide',
        grants: grants('keys:read:m/'),
      });
      await execute(servers.admin, putKey('m/2', ''));
      await waitFor('the second change', () =>
        [kept, allowed].every(({ keys }) => keys.join() === 'm/1,m/2'),
      );
      await waitFor('the ends', () =>
        [lost, ...dedicatedWatches].every(({ ended }) => ended === 'permissionDenied'),
      );
      for (const watch of [kept, allowed]) watch.close();
    },
  },
  {
    title:
      'a job claim with a denied or revoked token fails without affecting other claims, and another worker gets the job',
    run: async servers => {
      const first = await servers.addUser('first', ['queues:work:q']);
      const second = await servers.addUser('second', ['queues:work:q']);
      const claims = new JobClaims(servers.gateway);
      servers.scope.teardown(() => claims.close());
      const claim = (client: ClusterClient, queue: string) =>
        claims.claim(
          { worker: 'w', queues: [queue], max: 1, leaseMs: undefined },
          { waitMs: timeoutMs, signal, client },
        );
      const revoked = outcome(claim(first.view, 'q'));
      const allowedClaim = claim(second.view, 'q').catch(() => []);
      assert.equal(await outcome(claim(second.view, 'other')), 'permissionDenied');
      await first.revoke();
      await execute(servers.admin, addJob('j'));
      assert.equal(await revoked, 'unauthenticated');
      assert.equal((await allowedClaim).length, 1);
      const completion = new CompletionWaiters(servers.gateway).wait(
        'j',
        AbortSignal.timeout(timeoutMs),
        second.view,
      );
      claims.release(await allowedClaim);
      await waitFor('the release', async () => {
        const { answer } = await second.view.query('jobs.get', { id: 'j' }, leaseRead, timeoutMs);
        return answer.found?.state === 'ready';
      });
      await execute(servers.admin, { op: 'jobs.steer', action: 'cancel', ids: ['j'] });
      assert.equal((await completion)?.job?.state, 'cancelled');
    },
  },
  {
    title:
      "a user with access to a lock name prefix can wait for a lock until the user's token is revoked",
    run: async servers => {
      const { view, revoke } = await servers.addUser('locker', ['locks:write:mine/']);
      const waiters = new LockWaiters(servers.gateway);
      const options = { waitMs: timeoutMs, signal, client: view };
      const { lock, token } = await acquire(view, 'one');
      const secondWaiter = waiters.wait(await acquire(view, 'two'), options);
      const thirdWaiter = outcome(waiters.wait(await acquire(view, 'three'), options));
      await execute(view, { op: 'keys.release', lock, token });
      assert.equal((await secondWaiter).type, 'held');
      await revoke();
      assert.equal(await thirdWaiter, 'unauthenticated');
    },
  },
];
