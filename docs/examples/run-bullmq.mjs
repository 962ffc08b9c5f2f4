// An ordinary BullMQ program: each order is a flow of two steps and a parent that collects them.
// Usage: npm install bullmq && node run-bullmq.mjs [GATEWAY_URL...]
import { setTimeout as sleep } from 'node:timers/promises';
import { FlowProducer, QueueEvents, setDefaultBackendFactory, Worker } from 'bullmq';
import { createBackendFactory } from 'gossip-raft/bullmq';
import { createClient } from 'gossip-raft/client';

const urls = process.argv.slice(2);
const client = createClient({ endpoints: urls.length > 0 ? urls : ['http://127.0.0.1:8000'] });
// This line replaces Redis. BullMQ's workers still require `connection`, but do not use it.
setDefaultBackendFactory(createBackendFactory(client));
const options = { connection: {} };

const worker = new Worker(
  'orders',
  async job => {
    if (job.name !== 'ship') return job.name;
    return Object.values(await job.getChildrenValues()).sort();
  },
  { ...options, concurrency: 2, removeOnComplete: { count: 100 } },
);
const events = new QueueEvents('orders', options);
const flows = new FlowProducer(options);
await events.waitUntilReady();

let isRunning = true;
process.once('SIGINT', () => (isRunning = false));

for (let order = 1; isRunning; order += 1) {
  const step = name => ({ name, queueName: 'orders', data: { order } });
  const { job } = await flows.add({ ...step('ship'), children: [step('charge'), step('pack')] });
  const steps = await job.waitUntilFinished(events);
  console.log(`order ${order} shipped after ${steps.join(' and ')}`);
  await sleep(200);
}
await Promise.all([worker.close(), events.close(), flows.close()]);
await client.close();
