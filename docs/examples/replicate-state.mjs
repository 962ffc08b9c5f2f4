// Moves money in the state machine of bank.mjs. Each transfer applies once, even across a failover.
// Usage: node replicate-state.mjs [GATEWAY_URL...]
import { setTimeout as sleep } from 'node:timers/promises';
import { createClient } from 'gossip-raft/client';
import bankMachine from './bank.mjs';

const urls = process.argv.slice(2);
const client = createClient({ endpoints: urls.length > 0 ? urls : ['http://127.0.0.1:8000'] });
const bank = client.machine(bankMachine);
let isRunning = true;
process.once('SIGINT', () => (isRunning = false));

// The error that a command throws reaches the caller.
await bank.commands.transfer({ from: 'ada', to: 'bob', amount: 1000 }).catch(error => {
  console.log(`rejected: ${error.message}`);
});

while (isRunning) {
  const { ada, bob } = await bank.queries.balances();
  const [from, to] = ada > bob ? ['ada', 'bob'] : ['bob', 'ada'];
  const number = await bank.commands.transfer({ from, to, amount: 10 });
  console.log(`transfer ${number}: ${JSON.stringify(await bank.queries.balances())}`);
  await sleep(200);
}
await client.close();
