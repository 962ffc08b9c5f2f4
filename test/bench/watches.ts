import { EventEmitter, once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { createParser } from 'eventsource-parser';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { type BenchOptions, singlePut, warmUp } from './bursts.ts';
import { buildRequests } from './gossip-raft-target.ts';
import { type Metrics, summarizeLatencies } from './metrics.ts';
import { processMemoryMiB } from './processes.ts';
import { readCpuTimeUs } from './queue-targets.ts';
import type { WatchRow } from './suites.ts';
import { requestTimeoutMs, value } from './target.ts';

const writesPerRun = 100;

/** Watchers of the only key being written. Each must receive every revision exactly once. */
class WatcherGroup {
  size = 0;
  readonly #url: string;
  readonly #scope: TeardownScope;
  readonly #events = new EventEmitter();
  #revision = 0;
  #receivedCount = 0;
  #problem: string | undefined;

  constructor(url: string, scope: TeardownScope) {
    this.#url = url;
    this.#scope = scope;
  }

  async add(): Promise<void> {
    let lastRevision = this.#revision;
    const request = get(`${this.#url}/v1/watch?key=watched&from=${lastRevision + 1}`, {
      agent: false,
    });
    this.#scope.teardown(() => request.on('error', () => undefined).destroy());
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    if (response.statusCode !== 200)
      throw new Error(`watch failed with status ${response.statusCode}`);
    const parser = createParser({
      onEvent: ({ event, id }) => {
        if (event !== 'put') return;
        lastRevision += 1;
        if (Number(id) !== lastRevision)
          this.#problem ??= `expected revision ${lastRevision}, received ${id}`;
        this.#receivedCount += 1;
        if (this.#receivedCount === this.size) this.#events.emit('all');
      },
    });
    response
      .setEncoding('utf8')
      .on('data', parser.feed)
      .on('error', () => undefined);
    this.size += 1;
  }

  /** Resolves with the time at which all watchers have received the next write. */
  async waitForNextEvent(): Promise<number> {
    this.#revision += 1;
    this.#receivedCount = 0;
    await once(this.#events, 'all', { signal: AbortSignal.timeout(requestTimeoutMs) }).catch(() => {
      this.#problem ??= `only ${this.#receivedCount} of ${this.size} watchers received revision ${this.#revision}`;
    });
    if (this.#problem !== undefined) throw new Error(this.#problem);
    return performance.now();
  }
}

/**
 * Runs the watch fan-out benchmarks. Each case keeps the watchers of the previous one, so the cases
 * must be in ascending order of watcher count.
 */
export async function runWatches(
  suite: string,
  rows: readonly WatchRow[],
  bench: BenchOptions,
): Promise<void> {
  const scope = new TeardownScope();
  try {
    const cluster = await TestCluster.start(scope, { timing: 'default' });
    await warmUp(buildRequests(singlePut, cluster.url), bench);
    const group = new WatcherGroup(cluster.url, scope);
    const count = Math.max(2, Math.round(writesPerRun * bench.scale));
    for (const { name, watchers } of rows) {
      // Add at least one watcher per benchmark case, even in a scaled-down run.
      do await group.add();
      while (group.size < watchers * bench.scale);
      const runs: Metrics[] = [];
      for (let run = 0; run <= bench.runs; run += 1)
        runs.push(await writeAll(cluster, group, count));
      const command = `${group.size} times GET /v1/watch, ${count} times PUT /v1/kv/watched`;
      // The first run is a warm-up.
      bench.onResults({ suite, row: name, side: 'gossip-raft', command, runs: runs.slice(1) });
    }
  } finally {
    await scope.end();
  }
}

async function write(cluster: TestCluster): Promise<void> {
  const { status } = await cluster.send('PUT', '/v1/kv/watched', value);
  if (status >= 300) throw new Error(`write failed with status ${status}`);
}

async function writeAll(
  cluster: TestCluster,
  group: WatcherGroup,
  count: number,
): Promise<Metrics> {
  const cpuUs = (...ids: string[]): number => readCpuTimeUs(ids.map(id => cluster.process(id)));
  const [serversBeforeUs, gatewayBeforeUs] = [cpuUs(...cluster.ids), cpuUs('client')];
  const microseconds = new Float64Array(count);
  const startedAt = performance.now();
  for (let index = 0; index < count; index += 1) {
    const sentAt = performance.now();
    const [receivedAt] = await Promise.all([group.waitForNextEvent(), write(cluster)]);
    microseconds[index] = 1000 * (receivedAt - sentAt);
  }
  const gatewayCpu = (cpuUs('client') - gatewayBeforeUs) / count;
  return {
    eventRate: (1000 * count * group.size) / (performance.now() - startedAt),
    ...summarizeLatencies(microseconds.sort()),
    cpu: gatewayCpu + (cpuUs(...cluster.ids) - serversBeforeUs) / count,
    clientServerCpu: gatewayCpu,
    clientServerMemory: processMemoryMiB(cluster, 'client'),
  };
}
