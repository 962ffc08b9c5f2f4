import assert from 'node:assert/strict';
import { checkRestoredSecurity } from '../../src/cli/backup/restored-access.ts';
import { takeEnvironmentToken, tokenEnvVariable } from '../../src/cli/support/environment-token.ts';
import { authSlot } from '../../src/machines/auth/state.ts';
import type { Case } from '../fixtures/cases.ts';

export const cliAccessCases: readonly Case[] = [
  {
    title: 'the CLI can still use its access token after removing it from the environment',
    run: () => {
      process.env[tokenEnvVariable] = 'secret';
      takeEnvironmentToken();
      assert.equal(process.env[tokenEnvVariable], undefined);
      assert.equal(takeEnvironmentToken(), 'secret');
    },
  },
  {
    title: 'restoring data that contains users requires a security section in the configuration',
    run: () => {
      const emptyAuthState = authSlot.create();
      const user = { name: 'ann', roles: [], createdAtMs: 0, number: 1 };
      const states = { auth: { ...emptyAuthState, users: emptyAuthState.users.with('ann', user) } };
      const path = 'cluster.json';
      const check = (mode: 'off' | 'require') =>
        checkRestoredSecurity(states, { path, security: { mode, tls: 'tls' } }).join();
      assert.deepEqual(checkRestoredSecurity({ auth: emptyAuthState }, { path }), []);
      assert.throws(() => checkRestoredSecurity(states, { path }), /no "security" section/);
      assert.match(check('off'), /need no token/);
      assert.equal(check('require'), '');
    },
  },
];
