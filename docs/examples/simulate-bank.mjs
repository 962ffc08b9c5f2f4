// Runs bank.mjs on simulated clusters with crashes, partitions and lost disks. Needs no servers.
// Usage: node simulate-bank.mjs
import { simulateMachine } from 'gossip-raft/testing';
import bank from './bank.mjs';

const accounts = ['ada', 'bob'];

const report = await simulateMachine(bank, {
  commands: {
    transfer: random => ({
      from: random.pick(accounts),
      to: random.pick(accounts),
      amount: random.integer(1, 150),
    }),
  },
  invariant: ({ balances: { ada, bob } }) => ada + bob === 200 && ada >= 0 && bob >= 0,
  runs: 3,
});
console.log(JSON.stringify(report));
