// Keeps each account as a stream of events, and its balance as a key that a consumer maintains.
// Usage: node keep-accounts.mjs [GATEWAY_URL...]
import { setTimeout as sleep } from 'node:timers/promises';
import { createClient } from 'gossip-raft/client';

const urls = process.argv.slice(2);
const client = createClient({ endpoints: urls.length > 0 ? urls : ['http://127.0.0.1:8000'] });
process.once('SIGINT', () => client.close().then(() => process.exit()));

/** Books an amount, unless it would overdraw the account. */
async function book(stream, amount) {
  const { entries, history } = await client.log.read({ stream, order: 'descend', limit: 1 });
  const [latest] = entries;
  const total = (latest?.data.total ?? 0) + amount;
  if (total < 0) return;
  // This fails with `streamConflict` if another writer has appended since the read.
  await client.log.append([{ amount, total }], { stream, after: latest?.seq ?? 0, history });
  console.log(stream, amount, total);
}

async function bookRandomly() {
  for (;;) {
    const stream = `accounts/${Math.floor(3 * Math.random())}`;
    const amount = Math.floor(200 * Math.random()) - 100;
    await book(stream, amount).catch(error => console.log(stream, error.code));
    await sleep(50);
  }
}

// The increments and the consumer's position commit together, so each event counts exactly once.
function updateBalances(entries, { commit }) {
  const success = entries.map(({ stream, data }) => ({
    op: 'increment',
    key: `balances/${stream}`,
    by: data.amount,
  }));
  return commit({ success });
}

await Promise.all([
  bookRandomly(),
  client.log.consume('balances', updateBalances, { prefix: 'accounts/', ttlMs: 3000 }),
]);
