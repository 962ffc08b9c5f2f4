import test from 'ava';
import { type FlowJob, FlowProducer } from '../../../src/sdk/jobs/index.ts';

test('an oversized flow is refused before it is sent, and the error names the exceeded limit', async t => {
  const flows = new FlowProducer('http://gateway.invalid');
  t.teardown(() => flows.close());
  const job = { queue: 'q', id: 'a', type: 't' };
  const wide = { ...job, children: new Array<FlowJob>(10_000).fill(job) };
  await t.throwsAsync(flows.add(wide), { message: /at most 10000 jobs, counting all parents/ });
  const children: FlowJob[] = [];
  children.push({ ...job, children });
  await t.throwsAsync(flows.addBulk(children), { message: /100 levels, or contains itself/ });
});
