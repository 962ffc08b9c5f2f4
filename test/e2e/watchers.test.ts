import { readFileSync } from 'node:fs';
import { Agent, get, type IncomingMessage } from 'node:http';
import { createInterface } from 'node:readline';
import test from 'ava';
import { mebibyte } from '../../src/common/types.ts';
import { processMemoryMiB } from '../bench/processes.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/* Tests a real gateway with thousands of watchers, and with watchers that do not read. */

/** Opens a watch and resolves when its first data arrives. */
function watch(cluster: TestCluster, agent: Agent, path: string): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const request = get(`${cluster.url}${path}`, { agent }, response => {
      response.on('error', () => undefined);
      response.once('readable', () => resolve(response));
    });
    request.on('error', reject);
  });
}

async function countUpstreamWatches(cluster: TestCluster): Promise<number> {
  const { body } = await cluster.send('GET', '/metrics');
  const [, count] = /^gossip_raft_watches (\d+)$/m.exec(body) ?? [];
  return Number(count);
}

/** Returns a process's user and system CPU time, which does not depend on the machine's load. */
function cpuTimeMs(cluster: TestCluster, id: string): number {
  const stat = readFileSync(`/proc/${cluster.process(id).pid}/stat`, 'utf8');
  // Skip the program name, which may contain any character. Times are in hundredths of a second.
  const [user, system] = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .slice(11, 13);
  return 10 * (Number(user) + Number(system));
}

/** Returns the CPU time per put across all processes, including the delivery of watch events. */
async function measureCpuPerPutMs(
  cluster: TestCluster,
  count: number,
  waitForDelivery: () => Promise<unknown> = () => Promise.resolve(),
): Promise<number> {
  const totalCpuMs = (): number =>
    ['client', ...cluster.ids].reduce((sum, id) => sum + cpuTimeMs(cluster, id), 0);
  const baseline = totalCpuMs();
  for (let number = 0; number < count; number += 1) {
    const { status } = await cluster.send('PUT', '/v1/kv/w/key', `value ${number}`);
    if (status >= 300) throw new Error(`put ${number}: ${status}`);
  }
  await waitForDelivery();
  return Math.round((totalCpuMs() - baseline) / count);
}

test.serial(
  'the gateway serves 2,000 HTTP watchers of one key prefix from a single watch on the cluster, with little extra CPU per write',
  async t => {
    const cluster = await TestCluster.start(t, { timing: 'default' });
    // Warm up the JIT compiler.
    await measureCpuPerPutMs(cluster, 100);
    const baselineMs = await measureCpuPerPutMs(cluster, 30);
    const agent = new Agent({ maxSockets: Number.POSITIVE_INFINITY });
    t.teardown(() => agent.destroy());
    const eventCounts = new Array<number>(2000).fill(0);
    for (let first = 0; first < eventCounts.length; first += 100) {
      await Promise.all(
        Array.from({ length: 100 }, async (_, offset) => {
          const response = await watch(cluster, agent, '/v1/watch?prefix=w/');
          response.setEncoding('utf8').on('data', (text: string) => {
            const events = text.match(/^event:put$/gm) ?? [];
            eventCounts[first + offset] = (eventCounts[first + offset] ?? 0) + events.length;
          });
        }),
      );
    }
    t.is(await countUpstreamWatches(cluster), 1);
    const watchedMs = await measureCpuPerPutMs(cluster, 30, () =>
      until('all watchers to receive all events', () => eventCounts.every(count => count === 30)),
    );
    t.log(`CPU per put: ${baselineMs} ms without watchers, ${watchedMs} ms with 2,000`);
    // One upstream watch per watcher would cost about 190 ms per put.
    t.true(watchedMs < baselineMs + 100, `${baselineMs} ms, ${watchedMs} ms`);
    agent.destroy();
    await until(
      'the upstream watch to close',
      async () => (await countUpstreamWatches(cluster)) === 0,
    );
  },
);

test.serial(
  'the gateway stops watching for clients that stop reading, with bounded memory, and continues when one reads again',
  async t => {
    const cluster = await TestCluster.start(t, { count: 1, timing: 'default' });
    const agent = new Agent({ maxSockets: Number.POSITIVE_INFINITY });
    t.teardown(() => agent.destroy());
    const value = 'x'.repeat(mebibyte);
    const put = (): Promise<unknown> => cluster.send('PUT', '/v1/kv/w/large', value);
    for (let number = 0; number < 30; number += 1) await put();
    const stuck = await Promise.all(
      Array.from({ length: 100 }, () => watch(cluster, agent, '/v1/watch?prefix=w/')),
    );
    const baseline = processMemoryMiB(cluster, 'client');
    let peakMiB = 0;
    for (let number = 0; number < 60; number += 1) {
      await put();
      peakMiB = Math.max(peakMiB, processMemoryMiB(cluster, 'client'));
    }
    const grownMiB = Math.round(peakMiB - baseline);
    t.log(`60 MiB of events for 100 stalled watchers increased memory by ${grownMiB} MiB`);
    // Separate buffers would take at least 4 MiB per watcher.
    t.true(grownMiB < 150, `${grownMiB} MiB`);
    await until(
      'the upstream watch of the stalled watchers to close',
      async () => (await countUpstreamWatches(cluster)) === 0,
    );
    const [resumed = t.fail('no watcher'), ...others] = stuck;
    for (const response of others) response.destroy();
    let eventCount = 0;
    createInterface({ input: resumed })
      .on('error', () => undefined)
      .on('line', line => {
        if (line === 'event:put') eventCount += 1;
      });
    await until('the missed events', () => eventCount === 60);
  },
);

test.serial(
  "a watch that resumes from an old revision receives the missed events, then shares the gateway's existing watch on the cluster",
  async t => {
    const cluster = await TestCluster.start(t, { count: 1, timing: 'default' });
    const agent = new Agent({ maxSockets: Number.POSITIVE_INFINITY });
    t.teardown(() => agent.destroy());
    // Another watcher keeps the shared watch open.
    const otherWatcher = await watch(cluster, agent, '/v1/watch?prefix=w/');
    otherWatcher.resume();
    const { body } = await cluster.send('PUT', '/v1/kv/w/first', 'x');
    const { revision } = JSON.parse(body) as { revision: number };
    for (let number = 0; number < 12; number += 1) {
      await cluster.send('PUT', `/v1/kv/w/${number}`, 'x'.repeat(mebibyte));
    }
    const seen: string[] = [];
    const resumedWatcher = await watch(cluster, agent, `/v1/watch?prefix=w/&from=${revision + 1}`);
    let text = '';
    resumedWatcher.setEncoding('utf8').on('data', (chunk: string) => {
      text += chunk;
      const parts = text.split('\n\n');
      text = parts.pop() ?? '';
      for (const part of parts) seen.push(...(/"key":"(w\/\w+)"/.exec(part)?.slice(1) ?? []));
    });
    await until('the missed events', () => seen.length === 12);
    await until(
      'the watcher to rejoin the shared watch',
      async () => (await countUpstreamWatches(cluster)) === 1,
    );
    await cluster.send('PUT', '/v1/kv/w/last', 'x');
    await until('the next live event', () => seen.at(-1) === 'w/last');
    t.deepEqual(seen, [...Array.from({ length: 12 }, (_, number) => `w/${number}`), 'w/last']);
  },
);
