import type { ExecutionContext } from 'ava';
import { Queue } from '../../../src/sdk/jobs/index.ts';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../../fixtures/release-build.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { openClient } from '../../sdk/client/conformance.ts';
import { range } from '../../sdk/client/streams.ts';

/** The last release without merged reads. */
const oldRelease = '0.10.0';
const test = testUnless(missingRelease(oldRelease));
const numbers = range(32);

/** Starts servers of the old release. `gatewayMain` defaults to this release. */
async function startCluster(t: ExecutionContext, gatewayMain?: string) {
  const cluster = await TestCluster.create(t, { timing: 'default', count: 3 });
  for (const id of cluster.ids) cluster.startServer(id, [], buildRelease(oldRelease).main);
  cluster.startGateway(gatewayMain);
  await cluster.waitForHealth('GREEN');
  const client = openClient(cluster, 'http');
  t.teardown(() => client.close());
  await Promise.all(numbers.map(n => client.log.append([{ n }], { stream: `s${n}` })));
  const readStreams = async (): Promise<void> => {
    const pages = await Promise.all(
      numbers.map(n => client.log.read({ stream: `s${n}`, order: 'descend', limit: 1 })),
    );
    t.deepEqual(
      pages.map(({ entries }) => entries.map(({ data }) => data)),
      numbers.map(n => [{ n }]),
    );
  };
  /** Returns how many requests and calls of a route the gateway has answered. */
  const countRequests = async (route: string): Promise<number> => {
    const metrics = await (await fetch(`${cluster.url}/metrics`)).text();
    const lines = metrics
      .split('\n')
      .filter(line => new RegExp(`_count\\{.*route="${route}"`).test(line));
    return lines.reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
  };
  const addJobs = async (): Promise<void> => {
    const queue = new Queue(client, 'mail');
    const jobs = [...numbers, 0].map(n => ({ id: `job-${n}`, n }));
    const added = await Promise.all(jobs.map(({ id, n }) => queue.add('send', n, { id })));
    t.deepEqual(
      added.map(({ id, duplicate }) => [id, duplicate === true]),
      jobs.map(({ id }, index) => [id, index === numbers.length]),
    );
    t.is(await countRequests('/v1/jobs'), 1);
    for (const n of numbers) t.like(await queue.get(`job-${n}`), { payload: n });
  };
  return { readStreams, countRequests, addJobs };
}

test(`a gateway of ${oldRelease} takes merged adds, and gets each read alone`, async t => {
  const { main } = buildRelease(oldRelease);
  const { readStreams, countRequests, addJobs } = await startCluster(t, main);
  const unknownCount = await countRequests('none');
  for (const _ of range(5)) await readStreams();
  t.is(await countRequests('/v1/entries'), 5 * numbers.length);
  t.is(await countRequests('none'), unknownCount);
  await addJobs();
});

test(`a leader of ${oldRelease} takes merged adds, and merged reads are repeated alone`, async t => {
  const { readStreams, countRequests, addJobs } = await startCluster(t);
  await until('a merged read', async () => {
    await readStreams();
    return (await countRequests('/v1/entries/read')) > 0;
  });
  await readStreams();
  await addJobs();
});
