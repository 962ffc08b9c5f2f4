import type { CodeChannel } from '../../../src/host/custom/isolation/protocol.ts';
import type { MachineDefinition } from '../../../src/machines/contract/definition.ts';
import { putKey } from '../../fixtures/commands.ts';
import { call, define } from '../../machines/custom/machine-log.ts';
import { Leader } from './leader-harness.ts';

export type Account = { total: number; text?: string };

export function start(fields: Partial<MachineDefinition> = {}, channel?: CodeChannel) {
  const counter = { runs: 0 };
  const commands = {
    add(state: Account, amount: number) {
      counter.runs += 1;
      if (state.total + amount < 0) throw new Error('overdrawn');
      state.total += amount;
      return state.total;
    },
    ...fields.commands,
  };
  const definition = define({ initial: { total: 0 }, ...fields, commands });
  const leader = new Leader(definition, channel);
  leader.send({ success: [putKey('word', 'text')] });
  leader.commit();
  return { leader, definition, counter, getResults: () => leader.results.slice(1) };
}

export const add = (amount: number) => ({ success: [call('add', amount)] });
