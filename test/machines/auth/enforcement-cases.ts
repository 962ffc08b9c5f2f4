import assert from 'node:assert/strict';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { getOwnerId } from '../../../src/machines/auth/caller.ts';
import { getAuthState } from '../../../src/machines/auth/state.ts';
import { needsJobs } from '../../../src/machines/jobs/permissions.ts';
import { attributeCommand } from '../../../src/machines/runtime/access/attribution.ts';
import {
  authorize,
  authorizeClaim,
  authorizeQuery,
  authorizeSession,
} from '../../../src/machines/runtime/access/authorize.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { scopeIdempotency } from '../../../src/machines/runtime/retries/idempotency-scope.ts';
import type { Case } from '../../fixtures/cases.ts';
import { incrementKey, putKey, txn } from '../../fixtures/commands.ts';
import { readTransactions } from '../../fixtures/read-transactions.ts';
import { addJob, claimJobs } from '../../fixtures/state-fillers.ts';
import { acquire, LogHarness } from '../runtime/log-harness.ts';
import { flowGrantCases } from './flow-grant-cases.ts';
import { admin, createToken, outcome, SecuredLog, token } from './secured-log.ts';

const increment = txn(incrementKey('n'));
const revoke = (lease: number): Operation => ({ op: 'leases.revoke', leases: [lease] });
const attach = (operation: Operation, lease: number) =>
  ({ ...operation, ttlMs: undefined, lease }) as Operation;

export const enforcementCases: readonly Case[] = [
  ...flowGrantCases,
  {
    title:
      'a write is denied if its token was revoked earlier in the same log entry, and other writes still apply',
    run: () => {
      const log = new SecuredLog();
      const ann = log.addUser('ann', 'keys:read', 'keys:write');
      const revocation = txn({ op: 'auth.revokeToken', id: 'ann' });
      const entry = log.encode([
        [ann, increment],
        [admin, revocation],
        [ann, increment],
        [admin, increment],
      ]);
      const apply = () => log.apply(entry).map(({ result }) => outcome(result));
      assert.deepEqual(apply(), ['done', 'done', 'unauthenticated', 'done']);
      assert.deepEqual(apply(), ['done', 'done', 'unauthenticated', 'done'], 'the retry');
      assert.equal(log.value('n'), '2');
    },
  },
  {
    title: 'a duplicate of a denied write has no effect after the right is granted',
    run: () => {
      const log = new SecuredLog();
      const entry = log.encode([[log.addUser('ann'), increment]]);
      log.apply(entry);
      log.expect('done', admin, {
        op: 'auth.changeUser',
        name: 'ann',
        add: ['writer'],
        remove: [],
      });
      assert.equal(outcome(log.apply(entry)[0]?.result), 'permissionDenied');
      log.expect('done', { kind: 'user', name: 'ann' }, incrementKey('n'));
      assert.equal(log.value('n'), '1');
    },
  },
  {
    title:
      'access to a job created earlier in the same transaction is checked against that job’s queue',
    run: () => {
      const log = new SecuredLog();
      const ann = log.addUser('ann', 'queues:submit:q', 'queues:manage:other');
      log.expect('permissionDenied', ann, addJob('x'), {
        op: 'jobs.steer',
        action: 'cancel',
        ids: ['x'],
      });
      assert.equal(log.query('jobs.get', { id: 'x' }).found, undefined);
    },
  },
  {
    title: 'a worker cannot receive the jobs of another queue by repeating a claim ID',
    run: () => {
      const log = new SecuredLog();
      const ann = log.addUser('ann', 'queues:work:other');
      const request = { id: 'claim', queues: ['other'] };
      assert.equal(authorizeClaim(log.at, ann, request), undefined);
      log.expect('done', admin, addJob('x'), claimJobs('claim', 1));
      assert.equal(authorizeClaim(log.at, ann, request)?.code, 'permissionDenied');
    },
  },
  {
    title: 'a cluster without security cannot be given an admin by a client',
    run: () => {
      const log = new LogHarness();
      log.open();
      const result = log.transact(txn({ op: 'auth.recover', id: 'x', hash: 'x' }));
      assert.equal(outcome(result), 'unauthenticated');
    },
  },
  {
    title: 'servers reject a command in which the client names the caller',
    run: () => {
      const log = new SecuredLog();
      assert.throws(() => readTransactions([log.encode([[admin, increment]])]), /only the leader/);
    },
  },
  {
    title: 'only the owner or an admin can attach to, renew or revoke a lease',
    run: () => {
      const log = new SecuredLog();
      const ann = log.addUser('ann', 'keys:write:a');
      const bob = log.addUser('bob', 'keys:write', 'locks:write');
      const [lease, other] = [log.grantLease(ann), log.grantLease(ann)];
      log.restart();
      log.expect('done', ann, attach(putKey('a', ''), lease));
      log.expect('permissionDenied', bob, attach(putKey('b', ''), lease));
      log.expect('permissionDenied', bob, attach(acquire('l', 'bob'), lease));
      log.expect('permissionDenied', bob, revoke(lease));
      assert.ok(authorizeQuery(log.at, bob, 'leases.keepAlive', { leases: [lease] }));
      assert.ok(
        authorizeQuery(log.at, bob, 'keys.attached', { lease, start: encodeUtf8(''), limit: 1 }),
      );
      log.expect('done', admin, createToken('second', 'ann'), revoke(other));
      log.expect('done', token('second'), revoke(lease));
      assert.equal(getAuthState(log.state.states).leaseOwners.size, 0);
    },
  },
  {
    title: 'a lease without an owner requires write access to its keys, locks and waiters',
    run: () => {
      const log = new SecuredLog();
      const ann = log.addUser('ann', 'keys:write:a', 'locks:write:a');
      const bob = log.addUser('bob', 'keys:write:b', 'locks:write:b');
      const waiter = { ...acquire('a', 'second'), waits: true } as Operation;
      log.expect('done', ann, putKey('a', '', 1000), acquire('a', 'first'), waiter);
      const { leases } = log.query('leases.list', { start: 0, limit: 10 });
      assert.equal(leases.length, 3);
      for (const { lease } of leases.toReversed()) {
        log.expect('permissionDenied', bob, revoke(lease));
        log.expect('done', ann, revoke(lease));
      }
    },
  },
  {
    title: 'a new user inherits neither tokens nor leases from a removed user of that name',
    run: () => {
      const log = new SecuredLog();
      const ann = log.addUser('ann', 'keys:write');
      const lease = log.grantLease(ann);
      log.expect(
        'done',
        admin,
        { op: 'auth.removeUser', name: 'ann' },
        { op: 'auth.addUser', name: 'ann', roles: ['ann'] },
        createToken('new', 'ann'),
      );
      log.expect('unauthenticated', ann, putKey('a', ''));
      log.expect('permissionDenied', token('new'), revoke(lease));
    },
  },
  {
    title: 'a session belongs to the user who opened it, or else to its first verified sender',
    run: () => {
      const log = new SecuredLog();
      const ann = log.addUser('ann');
      const owner = getOwnerId(log.state.states, ann);
      log.apply(log.encode([], owner));
      log.apply(
        attributeCommand(encodeCommand({ type: 'openSession', nonce: '' }), {
          owner,
          principals: [],
        }),
      );
      const sessionId = log.state.appliedIndex;
      log.restart();
      for (const id of [log.session, sessionId]) {
        assert.equal(authorizeSession(log.state, ann, id), undefined);
        assert.equal(authorizeSession(log.state, admin, id)?.code, 'permissionDenied');
        assert.equal(
          authorizeSession(log.state, { kind: 'anonymous' }, id)?.code,
          'permissionDenied',
        );
        assert.equal(authorizeSession(log.state, undefined, id)?.code, 'unauthenticated');
      }
      assert.equal(authorizeSession(log.state, ann, sessionId + 1)?.code, 'permissionDenied');
      log.apply(log.encode([[admin, increment]], 'another owner'));
      assert.equal(log.value('n'), undefined);
    },
  },
  {
    title: 'a denial for a job ID or a claim ID does not name the queue',
    run: () => {
      const log = new SecuredLog();
      const ann = log.addUser('ann', 'queues:work:own');
      log.expect('done', admin, addJob('job'), claimJobs('claim', 1));
      for (const denial of [
        authorize(log.at, ann, needsJobs('work', ['job'], log.state.states)),
        authorizeClaim(log.at, ann, { id: 'claim', queues: ['own'] }),
      ]) {
        assert.equal(denial?.detail, 'user ann (token ann) lacks queues:work for the given ID');
      }
    },
  },
  {
    title: 'a gateway may adopt a session without an owner, but a user may not',
    run: () => {
      const log = new SecuredLog();
      const ann = log.addUser('ann');
      log.apply(encodeCommand({ type: 'openSession', nonce: '' }));
      const id = log.state.appliedIndex;
      assert.equal(authorizeSession(log.state, { kind: 'gateway', name: 'g' }, id), undefined);
      assert.equal(authorizeSession(log.state, { kind: 'anonymous' }, id), undefined);
      for (const user of [ann, { kind: 'user', name: 'ann' } as const]) {
        assert.equal(authorizeSession(log.state, user, id)?.code, 'permissionDenied');
      }
    },
  },
  {
    title: 'idempotency keys are shared by the tokens of one user only, and replays are authorized',
    run: () => {
      const log = new SecuredLog();
      const ann = log.addUser('ann', 'keys:read', 'keys:write');
      log.expect('done', admin, createToken('second', 'ann'));
      const key = { key: 'key', fingerprint: '' };
      for (const caller of [ann, admin, token('second'), admin]) {
        assert.equal(outcome(log.send(caller, increment, key)), 'remembered');
        log.restart();
      }
      assert.equal(log.value('n'), '2');
      const collidingKey = scopeIdempotency(key, getOwnerId(log.state.states, ann));
      assert.equal(outcome(log.send({ kind: 'anonymous' }, increment, collidingKey)), 'keyReused');
      log.expect('done', admin, { op: 'auth.putRole', name: 'ann', grants: [] });
      assert.equal(outcome(log.send(ann, increment, key)), 'permissionDenied');
    },
  },
];
