// A replicated state machine. Servers load it: npx gossip-raft dev --machine bank.mjs
import { defineMachine } from 'gossip-raft/machine';

export default defineMachine({
  name: 'bank',
  version: 1,
  initial: { balances: { ada: 100, bob: 100 }, transfers: 0 },
  // The leader runs a command, and every server gets its change. One that throws changes nothing.
  commands: {
    transfer(state, { from, to, amount }) {
      const { balances } = state;
      if (!(from in balances && to in balances)) throw new Error('unknown account');
      if (!Number.isInteger(amount) || amount < 1) throw new Error('invalid amount');
      if (balances[from] < amount) throw new Error('insufficient funds');
      balances[from] -= amount;
      balances[to] += amount;
      state.transfers += 1;
      return state.transfers;
    },
  },
  queries: {
    balances: state => state.balances,
  },
});
