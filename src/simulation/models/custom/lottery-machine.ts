import type { CallEffect } from '../../../machines/contract/call-effects.ts';
import type { MachineDefinition } from '../../../machines/contract/definition.ts';

/* A custom state machine that is not deterministic: each run of a command draws another ticket. */

type Lottery = { owners: Record<string, string>; draws: number };

export const lotteryName = 'lottery';
export const ticketCount = 8;

/** Results and errors depend on the state, so an effect from another state would be noticed. */
export const createLottery = (drawTicket: () => number): MachineDefinition => ({
  name: lotteryName,
  version: 1,
  initial: { owners: {}, draws: 0 } satisfies Lottery,
  commands: {
    take(state: Lottery, owner: string, { index }) {
      const ticket = drawTicket();
      state.draws += 1;
      if (state.owners[ticket]) throw new Error(`draw ${state.draws} found it taken: ${ticket}`);
      state.owners[ticket] = owner;
      return { ticket, draws: state.draws, index };
    },
    release({ owners }: Lottery) {
      const ticket = drawTicket();
      const owner = owners[ticket] ?? null;
      delete owners[ticket];
      return { ticket, owner };
    },
  },
  queries: { all: (state: Lottery) => state },
});

/** Returns the ticket that the leader drew, so that the reference model can repeat the command. */
export const readTicket = (effect: CallEffect): number =>
  effect.type === 'done'
    ? JSON.parse(effect.result ?? '{}').ticket
    : Number(effect.reason.split(' ').at(-1));
