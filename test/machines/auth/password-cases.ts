import assert from 'node:assert/strict';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { formatGrant } from '../../../src/machines/auth/grant.ts';
import { authLimits, getAuthState } from '../../../src/machines/auth/state.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import {
  formatOperation,
  requiredFeatureLevel,
} from '../../../src/machines/runtime/transaction.ts';
import type { Case } from '../../fixtures/cases.ts';
import { putKey, txn } from '../../fixtures/commands.ts';
import { admin, createToken, SecuredLog, token } from './secured-log.ts';

const setPassword = (user: string, id: string, addsUser = false): Operation => ({
  op: 'auth.setPassword',
  user,
  id,
  hash: `hash-${id}`,
  salt: `salt-${id}`,
  addsUser,
});
const setKeyAccess = (name: string, prefix: string, access: string): Operation => ({
  op: 'auth.setKeyAccess',
  name,
  prefix,
  read: access.includes('r'),
  write: access.includes('w'),
});

function createLog(): SecuredLog {
  const log = new SecuredLog();
  log.run({ type: 'raiseLevel', level: featureLevels.etcdUsers });
  return log;
}

const findPassword = (log: SecuredLog, user: string) =>
  getAuthState(log.state.states).passwords.get(user);

/** Cases for passwords and for the role changes of etcd's API. */
export const passwordCases: readonly Case[] = [
  {
    title:
      'a new password revokes the token of the previous one and no other, also after a restart',
    run: () => {
      const log = createLog();
      const ann = log.addUser('ann', 'keys:write');
      log.expect('done', admin, setPassword('ann', 'first'));
      log.expect('done', token('first'), putKey('k', ''));
      log.restart();
      assert.deepEqual(findPassword(log, 'ann'), { user: 'ann', id: 'first', salt: 'salt-first' });
      log.expect('done', admin, setPassword('ann', 'second'));
      log.expect('unauthenticated', token('first'), putKey('k', ''));
      for (const caller of [ann, token('second')]) log.expect('done', caller, putKey('k', ''));
    },
  },
  {
    title: "revoking a password's token or removing its user deletes the password",
    run: () => {
      const log = createLog();
      log.expect('done', admin, setPassword('ann', 'a', true), setPassword('bob', 'b', true));
      log.expect('userExists', admin, setPassword('ann', 'other', true));
      log.expect('userNotFound', admin, setPassword('cat', 'other'));
      log.expect('done', admin, createToken('c', 'ann'), { op: 'auth.revokeToken', id: 'c' });
      assert.equal(findPassword(log, 'ann')?.id, 'a');
      log.expect('done', admin, { op: 'auth.revokeToken', id: 'a' });
      log.expect('done', admin, { op: 'auth.removeUser', name: 'bob' });
      assert.equal(getAuthState(log.state.states).passwords.size, 0);
    },
  },
  {
    title: 'the last admin can change its password, but cannot remove the role that makes it one',
    run: () => {
      const log = createLog();
      log.addUser('boss', 'cluster:admin');
      log.expect('done', admin, setPassword('boss', 'first'));
      for (const id of ['boss', 'admin'])
        log.expect('done', token('first'), { op: 'auth.revokeToken', id });
      log.expect('done', token('first'), setPassword('boss', 'second'));
      log.expect('lastAdmin', token('second'), { op: 'auth.purgeRole', name: 'boss' });
    },
  },
  {
    title: 'a full token table refuses a first password, but accepts a change of password',
    run: () => {
      const log = createLog();
      log.expect('done', admin, setPassword('ann', 'first', true));
      for (let count = 2; count < authLimits.tokens; count += 1000) {
        const length = Math.min(1000, authLimits.tokens - count);
        const ids = Array.from({ length }, (_, index) => `t${count + index}`);
        log.expect('done', admin, ...ids.map(id => createToken(id, 'admin')));
      }
      log.expect('authLimit', admin, setPassword('bob', 'other', true));
      for (const id of ['second', 'third']) log.expect('done', admin, setPassword('ann', id));
      assert.equal(getAuthState(log.state.states).tokens.size, authLimits.tokens + 1);
    },
  },
  {
    title: 'setKeyAccess replaces the grants on one key prefix, and addRole keeps an existing role',
    run: () => {
      const log = createLog();
      log.addUser('ann', 'keys:read:a', 'keys:write:a', 'keys:write:ab', 'locks:write:a');
      const listGrants = () => log.query('auth.roles', {}).roles.at(-1)?.grants.map(formatGrant);
      log.expect('done', admin, setKeyAccess('ann', 'a', 'r'));
      for (const name of ['ann', 'reader'])
        log.expect('roleExists', admin, { op: 'auth.addRole', name });
      assert.deepEqual(listGrants(), ['keys:write:ab', 'locks:write:a', 'keys:read:a']);
      log.expect('done', admin, setKeyAccess('ann', 'a', ''));
      log.expect('prefixNotGranted', admin, setKeyAccess('ann', 'a', ''));
      log.expect('invalidGrant', admin, setKeyAccess('ann', '\0lock', 'r'));
      log.expect('builtInRole', admin, setKeyAccess('reader', '', 'rw'));
      assert.deepEqual(listGrants(), ['keys:write:ab', 'locks:write:a']);
    },
  },
  {
    title: 'a purged role is taken from its users, and a new role of that name gives them nothing',
    run: () => {
      const log = createLog();
      const ann = log.addUser('ann', 'keys:write');
      log.expect('done', admin, { op: 'auth.purgeRole', name: 'ann' });
      log.expect('done', admin, { op: 'auth.addRole', name: 'ann' }, setKeyAccess('ann', '', 'w'));
      log.expect('permissionDenied', ann, putKey('k', ''));
    },
  },
  {
    title:
      "the operations of etcd's Auth service need level 12, and their text has no salt or hash",
    run: () => {
      const operations: Operation[] = [
        setPassword('ann', 'a', true),
        setKeyAccess('red', 'app/', 'r'),
        { op: 'auth.addRole', name: 'red' },
        { op: 'auth.purgeRole', name: 'red' },
      ];
      for (const operation of operations) assert.equal(requiredFeatureLevel(txn(operation)), 12);
      assert.deepEqual(operations.map(formatOperation), [
        'AUTH SET_PASSWORD a ann NEW_USER',
        'AUTH SET_KEY_ACCESS red +keys:read:app/ -keys:write:app/',
        'AUTH ADD_ROLE red',
        'AUTH PURGE_ROLE red',
      ]);
    },
  },
];
