import test from 'ava';
import { runJobTrial } from '../fixtures/job-trial.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/* `npm run soak -- jobs` does the same with 25,000 jobs and 30 workers. */

test.serial(
  'no job is lost or completed twice when workers and servers crash or stall',
  async t => {
    t.timeout(180_000);
    const cluster = await TestCluster.start(t, { timing: 'fast' });
    const report = await runJobTrial(t, cluster, { jobs: 1200, workers: 6, kills: 2 });
    t.log(`${report.executions} executions, of which ${report.repeated} were repeats`);
    t.deepEqual(report.problems, []);
  },
);

test.serial('jobs in every state survive kill -9 of all servers', async t => {
  const cluster = await TestCluster.start(t, { timing: 'fast' });
  const request = async (method: string, path: string, body?: object) => {
    const response = await cluster.send(method, path, body && JSON.stringify(body));
    if (response.status >= 300) throw new Error(response.body);
    return JSON.parse(response.body);
  };
  const add = (id: string, fields: object = {}) =>
    request('POST', '/v1/jobs', { id, payload: id, leaseMs: 600_000, queue: id, ...fields });
  const claim = async (queue: string) =>
    (await request('POST', '/v1/jobs/claim', { worker: 'w', queues: [queue] })).jobs[0];
  const claimAndSettle = async (id: string, action: string, fields: object = {}) =>
    request('POST', `/v1/jobs/${id}/${action}`, { token: (await claim(id)).token, ...fields });
  await add('scheduled', { delayMs: 600_000 });
  await add('blocked', { after: ['scheduled'] });
  await add('ready');
  await add('claimed');
  await claim('claimed');
  await add('failed');
  await claimAndSettle('failed', 'fail', { error: 'no', delayMs: 600_000 });
  await add('done');
  await claimAndSettle('done', 'complete', { result: 7 });
  await add('dead');
  await claimAndSettle('dead', 'fail', { error: 'no', retry: false });
  await add('cancelled');
  await request('DELETE', '/v1/jobs/cancelled');
  await add('expired', { ttlMs: 1 });
  const states = async (): Promise<readonly string[]> => {
    const { jobs } = await request('GET', '/v1/jobs');
    return jobs.map(({ id, state }: Record<string, string>) => `${id} ${state}`);
  };
  const expected = (await states()).map(text => text.split(' ')[0] ?? '').map(id => `${id} ${id}`);
  await until(
    'every job to reach its expected state',
    async () => String(await states()) === String(expected),
  );
  await cluster.kill(...cluster.ids);
  for (const id of cluster.ids) cluster.startServer(id);
  await cluster.waitForHealth('GREEN');
  t.deepEqual(await states(), expected);
  t.is(expected.length, 9);
});
