import test from 'ava';
import { connect } from '../../src/sdk/connect.ts';
import { Queue } from '../../src/sdk/jobs/index.ts';
import { InProcessCluster } from '../corruption/in-process-cluster.ts';
import { times } from '../requests/times.ts';
import { BullFixture } from '../sdk/bullmq/fixture.ts';

test('under the recommended cost limit, a larger transaction is refused and bulk calls work', async t => {
  t.timeout(240_000);
  const limits = { transactionMaxCost: 20_000, snapshotIntervalBytes: 2 ** 28 };
  const cluster = await InProcessCluster.start(limits, 'default');
  t.teardown(() => cluster.stop());
  const url = `http://127.0.0.1:${cluster.gatewayPort}`;
  const add = JSON.stringify({ op: 'add_jobs', jobs: times(7000, () => ({ payload: 1 })) });
  const response = await fetch(`${url}/v1/txn`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'x-deadline-ms': '60000' },
    body: `{"then":[${add},${add},${add}]}`,
  });
  t.like(await response.json(), { status: 400, code: 'tooMuch', outcome: 'rejected' });

  const client = connect({ config: cluster.configurationPath });
  t.teardown(() => client.close());
  const jobs = times(21_000, () => ({ name: 'job', data: 1 }));
  const ownJobs = times(10_000, () => ({ type: 'job', data: 1 }));
  t.is((await new Queue(client, 'own').addBulk(ownJobs)).length, 10_000);
  const { queue } = new BullFixture(t, url);
  t.is((await queue.addBulk(jobs)).length, jobs.length);
  // The backend joins these calls into one transaction, which it must split again.
  await Promise.all(times(10, () => queue.clean(0, 0, 'wait')));
  t.is(await queue.count(), 0);
});
