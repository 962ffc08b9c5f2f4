import assert from 'node:assert/strict';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { customLimits } from '../../../src/machines/custom/limits.ts';
import type { Case } from '../../fixtures/cases.ts';
import { call } from '../../machines/custom/machine-log.ts';
import { type Account, add, start } from './account-machine.ts';

export const limitPreviewCases: readonly Case[] = [
  {
    title: 'below feature level 10, commands beyond its limits succeed and are reported',
    run: () => {
      const wait = (_: Account, durationMs: number): void => {
        leader.nowMs += durationMs;
      };
      const write = (state: Account, letter: string): void => {
        state.text = letter.repeat(0.6 * customLimits.changeBytes);
      };
      const level = featureLevels.customEffects - 1;
      const { leader, getResults } = start({ commands: { wait, write } }, level);
      leader.limits.callMs = 250;
      const listCauses = (): string[] => leader.manager.listConditions().map(({ cause }) => cause);
      const calls = [call('wait', 200), call('write', 'a'), call('write', 'b'), call('wait', 200)];
      leader.send(add(1), ...calls.map(operation => ({ success: [operation] })));
      leader.commit();
      assert.deepEqual(listCauses(), []);
      leader.send({ success: calls });
      leader.commit();
      assert.equal(getResults().at(-1), 'done');
      const [size = '', time = '', ...others] = listCauses();
      assert.match(size, /^the command "write" of the state machine "test" .* changeTooLarge/);
      assert.match(time, /^the command "wait" .* timeLimit .* took 400 ms with a limit of 250 ms/);
      assert.deepEqual(others, []);
      leader.append({ type: 'raiseLevel', level: level + 1 });
      leader.commit();
      assert.deepEqual(listCauses(), []);
    },
  },
];
