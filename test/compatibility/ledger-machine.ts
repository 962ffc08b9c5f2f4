/* The custom state machine in the recorded data. Its log entries replay, so never change it. */
import { defineMachine } from '../../src/sdk/machine.ts';

type Ledger = { balances: Record<string, number>; notes: string[] };

// biome-ignore lint/style/noDefaultExport: `--machine` loads the default export
export default defineMachine({
  name: 'ledger',
  version: 1,
  initial: { balances: {}, notes: [] } as Ledger,
  commands: {
    add(state, { account, amount }: { account: string; amount: number }) {
      const balance = (state.balances[account] ?? 0) + amount;
      if (balance < 0) throw new Error('insufficient funds');
      state.balances[account] = balance;
      return balance;
    },
    note: (state, text: string) => state.notes.push(text),
  },
  queries: { read: state => state },
});
