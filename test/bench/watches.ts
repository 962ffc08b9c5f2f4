import { EventEmitter, once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { createParser } from 'eventsource-parser';
import { Owner } from '../fixtures/owner.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { aPut, type Bench, warmUp } from './bursts.ts';
import { type Figures, latenciesOf } from './figures.ts';
import { cpuOfProcesses } from './job-peers.ts';
import { requestsFor } from './own-side.ts';
import { memoryOf } from './processes.ts';
import { patienceMs, value } from './side.ts';
import type { WatchRow } from './suites.ts';

const writesPerRun = 100;

/** Watchers of the only key being written. Each must receive every revision exactly once. */
class Audience {
  size = 0;
  readonly #url: string;
  readonly #owner: Owner;
  readonly #events = new EventEmitter();
  #revision = 0;
  #heardCount = 0;
  #problem: string | undefined;

  constructor(url: string, owner: Owner) {
    this.#url = url;
    this.#owner = owner;
  }

  async add(): Promise<void> {
    let heard = this.#revision;
    const request = get(`${this.#url}/v1/watch?key=watched&from=${heard + 1}`, { agent: false });
    this.#owner.teardown(() => request.on('error', () => undefined).destroy());
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    if (response.statusCode !== 200)
      throw new Error(`watch failed with status ${response.statusCode}`);
    const parser = createParser({
      onEvent: ({ event, id }) => {
        if (event !== 'put') return;
        heard += 1;
        if (Number(id) !== heard) this.#problem ??= `expected revision ${heard}, received ${id}`;
        this.#heardCount += 1;
        if (this.#heardCount === this.size) this.#events.emit('all');
      },
    });
    response
      .setEncoding('utf8')
      .on('data', parser.feed)
      .on('error', () => undefined);
    this.size += 1;
  }

  /** Resolves with the time at which all watchers have received the next write. */
  async hearsNext(): Promise<number> {
    this.#revision += 1;
    this.#heardCount = 0;
    await once(this.#events, 'all', { signal: AbortSignal.timeout(patienceMs) }).catch(() => {
      this.#problem ??= `only ${this.#heardCount} of ${this.size} watchers received revision ${this.#revision}`;
    });
    if (this.#problem !== undefined) throw new Error(this.#problem);
    return performance.now();
  }
}

/** Runs the watch fan-out rows. Watchers carry over between rows, so counts must be ascending. */
export async function runWatches(
  suite: string,
  rows: readonly WatchRow[],
  bench: Bench,
): Promise<void> {
  const owner = new Owner();
  try {
    const cluster = await TestCluster.start(owner, { timing: 'default' });
    await warmUp(requestsFor(aPut, cluster.url), bench);
    const audience = new Audience(cluster.url, owner);
    const count = Math.max(2, Math.round(writesPerRun * bench.scale));
    for (const { name, watchers } of rows) {
      // Add at least one watcher per row, even at a small scale.
      do await audience.add();
      while (audience.size < watchers * bench.scale);
      const runs: Figures[] = [];
      for (let run = 0; run <= bench.runs; run += 1)
        runs.push(await writeAll(cluster, audience, count));
      const command = `${audience.size} times GET /v1/watch, ${count} times PUT /v1/kv/watched`;
      // The first run is a warm-up.
      bench.done({ suite, row: name, side: 'gossip-raft', command, runs: runs.slice(1) });
    }
  } finally {
    await owner.end();
  }
}

async function write(cluster: TestCluster): Promise<void> {
  const { status } = await cluster.send('PUT', '/v1/kv/watched', value);
  if (status >= 300) throw new Error(`write failed with status ${status}`);
}

async function writeAll(cluster: TestCluster, audience: Audience, count: number): Promise<Figures> {
  const cpuUs = (...ids: string[]): number => cpuOfProcesses(ids.map(id => cluster.process(id)));
  const [serversBeforeUs, doorBeforeUs] = [cpuUs(...cluster.ids), cpuUs('client')];
  const microseconds = new Float64Array(count);
  const startedAt = performance.now();
  for (let place = 0; place < count; place += 1) {
    const sentAt = performance.now();
    const [heardAt] = await Promise.all([audience.hearsNext(), write(cluster)]);
    microseconds[place] = 1000 * (heardAt - sentAt);
  }
  const clientServerCpu = (cpuUs('client') - doorBeforeUs) / count;
  return {
    eventRate: (1000 * count * audience.size) / (performance.now() - startedAt),
    ...latenciesOf(microseconds.sort()),
    cpu: clientServerCpu + (cpuUs(...cluster.ids) - serversBeforeUs) / count,
    clientServerCpu,
    clientServerMemory: memoryOf(cluster, 'client'),
  };
}
