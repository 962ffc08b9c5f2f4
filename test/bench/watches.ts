import { EventEmitter, once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { createParser } from 'eventsource-parser';
import type { TeardownScope } from '../fixtures/teardown-scope.ts';
import type { TestCluster } from '../fixtures/test-cluster.ts';
import { type BenchOptions, burstSchedule, type OwnSystem, startWarmCluster } from './bursts.ts';
import type { Group } from './comparison/row.ts';
import { type Metrics, summarizeLatencies, toSample } from './metrics.ts';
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

/** Each row keeps the watchers of the previous one, so the rows must be in ascending order. */
export const createWatchGroup = (
  rows: readonly WatchRow[],
  bench: BenchOptions,
): Group<OwnSystem & { readonly group: WatcherGroup }> => ({
  async start(scope) {
    const system = await startWarmCluster(scope, bench);
    return [{ ...system, group: new WatcherGroup(system.cluster.url, scope) }];
  },
  rows: rows.map(({ name, watchers }) => ({
    name,
    unit: 'ms',
    schedule: burstSchedule,
    async prepare({ cluster, group }) {
      // Add at least one watcher per row, even in a scaled-down run.
      do await group.add();
      while (group.size < watchers * bench.scale);
      const count = Math.max(2, Math.round(writesPerRun * bench.scale));
      return async () => toSample(await writeAll(cluster, group, count), 'p50');
    },
  })),
});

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
