// Charges, reserves and ships an order once it is approved, and refunds it otherwise.
import { createClient } from 'gossip-raft/client';
import { Queue, Worker } from 'gossip-raft/jobs';

const urls = process.argv.slice(2);
const client = createClient({ endpoints: urls.length > 0 ? urls : ['http://127.0.0.1:8000'] });

/** Stands for a call to a payment or shipping service, which ignores a repeated key. */
async function call(action, { id }, { idempotencyKey }) {
  console.log(`${action} ${id}`);
  return { action, idempotencyKey };
}

const worker = new Worker(client, 'orders', async (job, { step, sleep, receive }) => {
  const reserve = by => ({ commit }) => commit(by, { success: [{ op: 'increment', key: 'reserved/books', by }] });
  const receipt = await step('charge', context => call('charge', job, context));
  await step('reserve', reserve(1));
  try {
    const approval = await receive('approval', { timeoutMs: 86_400_000 });
    if (approval === undefined) throw new Error('not approved within a day');
    await sleep('cool-off', 2000);
    await step('ship', context => call('ship', job, context), { maxAttempts: 5 });
  } catch (error) {
    await step('unreserve', reserve(-1));
    await step('refund', context => call('refund', job, context));
    return { refunded: String(error) };
  }
  await step('mail', context => call('mail', job, context));
  return { receipt };
});
worker.on('error', error => console.error(error.message));

const { id } = await new Queue(client, 'orders').add('order', { item: 'book' });
console.log(`approve it with: npx gossip-raft job send ${id} approval '{"by":"ada"}'`);
