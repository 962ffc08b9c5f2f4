import assert from 'node:assert/strict';
import { describeRestoredAccess } from '../../../src/cli/backup/restored-access.ts';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { verifyToken } from '../../../src/machines/auth/caller.ts';
import { parseGrant } from '../../../src/machines/auth/grant.ts';
import { authLimits, getAuthState, isSerialRevoked } from '../../../src/machines/auth/state.ts';
import { decodeCommand } from '../../../src/machines/runtime/command.ts';
import { formatCommand } from '../../../src/machines/runtime/encoding/command-text.ts';
import { parseCommandLine } from '../../../src/machines/runtime/encoding/parse-command-text.ts';
import { captureBackup } from '../../../src/machines/runtime/encoding/snapshot-records.ts';
import { usedBytes } from '../../../src/machines/runtime/quota/memory-usage.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { createRestoredState } from '../../../src/machines/runtime/restored-state.ts';
import { validateTransaction } from '../../../src/server/validation/transaction.ts';
import type { Case } from '../../fixtures/cases.ts';
import { putKey, txn } from '../../fixtures/commands.ts';
import { LogHarness, restoreState, serializeState } from '../runtime/log-harness.ts';
import { admin, createToken, grants, SecuredLog, server, token } from './secured-log.ts';

const invite = (name: string): Operation => ({
  op: 'auth.invite',
  name,
  proofHash: 'hash-proof',
  sealed: encodeUtf8('sealed'),
  ttlMs: 1000,
});
const times = <Item>(length: number, create: (name: string) => Item): Item[] =>
  Array.from({ length }, (_, index) => create(`n${index}`));

export const administrationCases: readonly Case[] = [
  {
    title:
      'token verification distinguishes an unknown ID, a wrong secret, an expired token and a revoked token',
    run: () => {
      const log = new SecuredLog();
      const verify = (hash = 'hash-t') => verifyToken(log.at, { id: 't', hash });
      assert.equal(verify()?.mayBeStale, true);
      log.expect('done', admin, createToken('t', 'admin', 100));
      for (const hash of ['', 'hash-', 'hash-u', 'hash-tt'])
        assert.match(verify(hash)?.detail ?? '', /wrong/);
      log.wallMs += 99;
      assert.equal(verify(), undefined);
      log.wallMs += 1;
      assert.match(verify()?.detail ?? '', /expired/);
      log.expect('unauthenticated', token('t'), putKey('k', ''));
      log.expect('done', admin, { op: 'auth.revokeToken', id: 't' });
      assert.match(verify()?.detail ?? '', /revoked/);
    },
  },
  {
    title:
      'auth can be bootstrapped only once, and a server can recover access after the admin is removed',
    run: () => {
      const log = new SecuredLog();
      const root = log.addUser('root', 'cluster:admin');
      log.expect('done', root, { op: 'auth.removeUser', name: 'admin' });
      log.restart();
      for (const id of ['admin', 'other']) {
        log.tick([{ op: 'auth.bootstrap', id, hash: `hash-${id}` }]);
        log.expect('unauthenticated', token(id));
      }
      log.expect('done', server, { op: 'auth.recover', id: 'new', hash: 'x' });
      log.expect('done', token('new'), createToken('t', 'root'));
      log.expect('unauthenticated', admin);
    },
  },
  {
    title: 'a change to users, roles or tokens is rejected if it would leave no valid admin token',
    run: () => {
      const log = new SecuredLog();
      const [name, root] = ['root', log.addUser('root', 'cluster:admin')];
      log.expect('done', root, createToken('expiring', 'admin', 1), {
        op: 'auth.revokeToken',
        id: 'admin',
      });
      log.wallMs += 1;
      log.expect('lastAdmin', root, { op: 'auth.revokeToken', id: name });
      log.expect('lastAdmin', root, { op: 'auth.removeUser', name });
      log.expect('lastAdmin', root, { op: 'auth.changeUser', name, add: [], remove: [name] });
      log.expect('lastAdmin', root, { op: 'auth.putRole', name, grants: [] });
      log.expect('roleInUse', root, { op: 'auth.removeRole', name });
    },
  },
  {
    title: 'auth operations reject invalid names and invalid grants',
    run: () => {
      const log = new SecuredLog();
      const invalid = [
        '',
        'toString:read',
        'keys:work',
        'keys:read:',
        'keys:read:\0',
        'services:read:a',
      ];
      for (const source of [...invalid, `keys:read:${'é'.repeat(129)}`])
        assert.equal(typeof parseGrant(source), 'string', source);
      assert.equal(grants('keys:read:a:b')[0]?.prefix, 'a:b');
      const grant = { resource: 'keys', action: 'admin', prefix: '' } as const;
      log.expect('invalidGrant', admin, { op: 'auth.putRole', name: 'r', grants: [grant] });
      // Below level 15, servers of older releases reject it too.
      const streamGrants = grants('journal:read:a');
      log.expect('invalidGrant', admin, { op: 'auth.putRole', name: 'r', grants: streamGrants });
      log.expect('invalidName', admin, { op: 'auth.putRole', name: 'a/b', grants: [] });
      log.expect('invalidName', admin, { op: 'auth.addUser', name: '..', roles: [] });
    },
  },
  {
    title: 'the numbers of users, roles, grants and invitations are limited',
    run: () => {
      const log = new SecuredLog();
      const fill = (count: number, create: (name: string) => Operation): void => {
        log.expect('done', admin, ...times(count, create));
        log.expect('authLimit', admin, create(`n${count}`));
      };
      fill(authLimits.users - 1, name => ({ op: 'auth.addUser', name, roles: [] }));
      fill(authLimits.roles, name => ({ op: 'auth.putRole', name, grants: [] }));
      fill(authLimits.rolesPerUser, role => ({
        op: 'auth.changeUser',
        name: 'n0',
        add: [role],
        remove: [],
      }));
      fill(authLimits.grantsPerRole, prefix => ({
        op: 'auth.changeRole',
        name: 'n0',
        add: grants(`keys:read:${prefix}`),
        remove: [],
      }));
      fill(authLimits.invitations, invite);
      const { audit, revision } = getAuthState(log.state.states);
      assert.equal(audit.size, authLimits.auditRecords);
      log.restart();
      assert.equal(getAuthState(log.state.states).revision, revision);
    },
  },
  {
    title: 'a full token table still allows admin recovery, and drops expired tokens to make space',
    run: () => {
      const log = new SecuredLog();
      const tokenOperations = times(authLimits.tokens - 1, id => createToken(id, 'admin', 10));
      while (tokenOperations.length > 0) log.tick(tokenOperations.splice(0, 1000));
      log.expect('authLimit', admin, createToken('t', 'admin'));
      log.expect('done', server, { op: 'auth.recover', id: 'recovered', hash: 'x' });
      log.wallMs += 10;
      log.expect('done', admin, createToken('t', 'admin'));
      assert.equal(log.query('auth.tokens', { user: undefined }).tokens.length, 3);
    },
  },
  {
    title: 'the audit trail names the verified author of each successful admin action',
    run: () => {
      const log = new SecuredLog();
      log.expect('done', admin, putKey('k', ''), { op: 'services.remove', name: 'web', by: 'bob' });
      log.expect('userNotFound', admin, createToken('a', 'admin'), createToken('b', 'nobody'));
      log.tick([{ op: 'auth.record', author: 'user ann', action: 'BACKUP' }]);
      const { records } = log.query('auth.audit', { after: 0, limit: 10 });
      assert.deepEqual(
        records.map(({ author, action }) => `${author}: ${action}`),
        [
          'leader: AUTH BOOTSTRAP admin',
          'user admin (token admin): UNDEPLOY web BY bob',
          'user ann: BACKUP',
        ],
      );
    },
  },
  {
    title:
      'a server invitation can be read only with the matching proof hash, and is deleted when it expires',
    run: () => {
      const log = new SecuredLog();
      const find = (proofHash: string) => log.query('auth.invitation', { proofHash }).found;
      log.expect('done', admin, invite('n3'));
      log.restart();
      assert.deepEqual(find('hash-proof'), { name: 'n3', sealed: 'sealed' });
      assert.equal(find('hash-wrong'), undefined);
      log.wallMs += 1000;
      assert.equal(find('hash-proof'), undefined);
      log.tick();
      assert.deepEqual(log.query('auth.invitations', {}).invitations, []);
    },
  },
  {
    title: 'backups and restores keep users and revocations, but no invitations',
    run: () => {
      const log = new SecuredLog();
      log.addUser('ann', 'keys:write');
      const certificate = { serial: 'ab', name: 'n2', expiresAtMs: 9000 };
      log.expect('done', admin, invite('n3'), { op: 'auth.revokeCertificate', ...certificate });
      log.expect('done', server, {
        op: 'auth.registerCertificate',
        ...certificate,
        member: undefined,
      });
      for (const state of [
        restoreState(captureBackup(log.state), log.state),
        createRestoredState(log.state, 1e12),
      ]) {
        log.state = state;
        assert.doesNotMatch(serializeState(state), /sealed|hash-proof/);
        assert.ok(isSerialRevoked(state.states, 'ab'));
        assert.equal(verifyToken(log.at, { id: 'ann', hash: 'hash-ann' }), undefined);
        assert.deepEqual(
          log.query('auth.whoami', { id: 'ann' }).found?.grants,
          grants('keys:write'),
        );
      }
    },
  },
  {
    title:
      'logs.txt contains no token hashes or invitation secrets, and a restore from it skips the AUTH lines',
    run: () => {
      const log = new SecuredLog();
      const digest = { id: 't', hash: 'hash-t' };
      const secrets: Operation[] = [
        createToken('t', 'admin'),
        invite('n3'),
        { op: 'auth.recover', ...digest },
        { op: 'auth.bootstrap', ...digest },
      ];
      const mixedTransaction = { ...txn(putKey('a', ''), putKey('b', '')), failure: secrets };
      assert.match(validateTransaction(mixedTransaction) ?? '', /cannot be combined/);
      for (const transaction of [
        mixedTransaction,
        txn(...secrets),
        ...secrets.map(secret => txn(secret)),
      ]) {
        const [line = ''] = formatCommand(decodeCommand(log.encode([[admin, transaction]])));
        assert.doesNotMatch(line, /hash-|sealed/);
        assert.equal(parseCommandLine(`${line} 1`), undefined);
      }
    },
  },
  {
    title:
      'auth data counts against the memory quota, but credentials can still be changed when the quota is reached',
    run: () => {
      const log = new SecuredLog();
      log.run({ type: 'setQuota', quotaBytes: 1 });
      const bytesBefore = usedBytes(log.state);
      log.tick([createToken('t', 'admin')]);
      const bytesAfter = usedBytes(log.state);
      assert.ok(bytesAfter > bytesBefore);
      log.restart();
      assert.equal(usedBytes(log.state), bytesAfter);
      log.expect('done', admin, { op: 'auth.revokeToken', id: 't' });
    },
  },
  {
    title: 'a cluster without security has no auth state and no new snapshot sections',
    run: () => {
      const log = new LogHarness();
      log.open();
      const emptyAuthState = getAuthState(log.state.states);
      const auditedOperation = { op: 'keys.compact', revision: 0 } as const;
      log.do(auditedOperation, { op: 'leases.grant', ttlMs: 1000 });
      log.tick([auditedOperation]);
      assert.equal(getAuthState(log.state.states), emptyAuthState);
      assert.doesNotMatch(serializeState(log.state), /Owners/);
      assert.deepEqual(
        describeRestoredAccess(log.state, { clusterId: 'id' }, { security: undefined }, 'n0'),
        [],
      );
    },
  },
];
