import { EventEmitter, once } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { median } from './measure.ts';
import { startNats } from './nats-target.ts';
import {
  type QueueTarget,
  startBullMq,
  startGossipRaft,
  type WorkerSlots,
} from './queue-targets.ts';

/*
 * `npm run bench -- jobs`: compares job throughput and latency with BullMQ and NATS. Runs alternate
 * between the systems, so background noise affects all of them.
 *
 * Handlers return at once, and a job counts when it starts. `concurrency` and `prefetch` are our
 * worker's options. The NATS consumer gets their sum as `max_messages`, so both hold equally many
 * unstarted jobs. It does not wait for acknowledgements to be stored. BullMQ cannot prefetch.
 */

const seconds = 4;
const warmUpMs = 1000;
const rounds = 3;
/** Lets the worker finish one job and wait for the next, also with the delays of `--cloud`. */
const idleMs = 15;

type Measurement = { readonly perSecond: number; readonly cpuUs: number };
type Workload = { readonly label: string; run(target: QueueTarget): Promise<Measurement> };

/**
 * Measures a counter's rate and the CPU time per increment, for the servers and this process, until
 * `ended` resolves.
 */
async function measureRate(
  target: QueueTarget,
  readCount: () => number,
  ended: Promise<unknown> = wait(1000 * seconds),
): Promise<Measurement> {
  const [before, ownBefore, countBefore] = [target.cpuUs(), process.cpuUsage(), readCount()];
  const startedAt = performance.now();
  await ended;
  const count = readCount() - countBefore;
  const { user, system } = process.cpuUsage(ownBefore);
  const perSecond = (1000 * count) / (performance.now() - startedAt);
  return { perSecond, cpuUs: (target.cpuUs() - before + user + system) / Math.max(1, count) };
}

/** Adds jobs from concurrent clients until `stop()`. `count()` returns the number added so far. */
function startProducers(target: QueueTarget, clients: number, perRequest: number) {
  let count = 0;
  let isStopped = false;
  const add = async (): Promise<void> => {
    while (!isStopped) {
      await target.add(perRequest);
      count += perRequest;
    }
  };
  const producers = Promise.all(Array.from({ length: clients }, add));
  const stop = async (): Promise<void> => {
    isStopped = true;
    await producers;
  };
  return { count: () => count, stop };
}

const addWorkload = (clients: number, perRequest: number): Workload => ({
  label: `add in batches of ${perRequest}, ${clients} clients`,
  run: async target => {
    const load = startProducers(target, clients, perRequest);
    await wait(500);
    const measured = await measureRate(target, load.count);
    await load.stop();
    return measured;
  },
});

/** Times a fixed backlog, so that each system does the same work. The queue must be empty. */
export async function drainBacklog(
  target: QueueTarget,
  jobCount: number,
  slots: WorkerSlots,
): Promise<Measurement> {
  for (let left = jobCount; left > 0; left -= 1000) await target.add(Math.min(left, 1000));
  let startedCount = 0;
  const events = new EventEmitter();
  const [started, ended] = [once(events, 'first'), once(events, 'last')];
  const close = await target.work(slots, () => {
    startedCount += 1;
    if (startedCount === 1) events.emit('first');
    if (startedCount === jobCount) events.emit('last');
  });
  // The time that a worker takes to connect is not part of its rate.
  await started;
  const measured = await measureRate(target, () => startedCount, ended);
  await close();
  return measured;
}

const processWorkload = (jobCount: number, slots: WorkerSlots): Workload => ({
  label: `process ${jobCount.toLocaleString('en')} jobs, concurrency ${slots.concurrency}, prefetch ${slots.prefetch}`,
  run: target => drainBacklog(target, jobCount, slots),
});

const combinedWorkload: Workload = {
  label: 'add and process together, 32 clients, concurrency 50',
  run: async target => {
    let completedCount = 0;
    const close = await target.work({ concurrency: 50, prefetch: 0 }, () => {
      completedCount += 1;
    });
    const load = startProducers(target, 32, 1);
    await wait(warmUpMs);
    const measured = await measureRate(target, () => completedCount);
    await load.stop();
    await close();
    return measured;
  },
};

/** The workloads that leave jobs in the queue come last. */
const workloads = [
  processWorkload(1000, { concurrency: 1, prefetch: 0 }),
  processWorkload(20_000, { concurrency: 50, prefetch: 0 }),
  processWorkload(20_000, { concurrency: 50, prefetch: 200 }),
  combinedWorkload,
  addWorkload(64, 1),
  addWorkload(8, 100),
];

/**
 * Starts a worker, and returns a function that adds a job to the idle queue and resolves with the
 * milliseconds until its handler starts.
 */
export async function timeAddToStart(
  target: QueueTarget,
  scope: TeardownScope,
): Promise<() => Promise<number>> {
  const events = new EventEmitter();
  const onStart = (): void => void events.emit('start', performance.now());
  scope.teardown(await target.work({ concurrency: 1, prefetch: 0 }, onStart));
  return async () => {
    await wait(idleMs);
    const addedAt = performance.now();
    const [[startedAt]] = await Promise.all([once(events, 'start'), target.add(1)]);
    return startedAt - addedAt;
  };
}

/** Returns the median time from adding a job to its start on an idle queue, in milliseconds. */
async function startLatencyMs(target: QueueTarget): Promise<number> {
  const scope = new TeardownScope();
  const measureMs = await timeAddToStart(target, scope);
  await wait(warmUpMs);
  const latenciesMs: number[] = [];
  while (latenciesMs.length < 200) latenciesMs.push(await measureMs());
  await scope.end();
  return median(latenciesMs);
}

const baselines = [
  ['redis-server', startBullMq],
  ['nats-server', startNats],
] as const;

const print = (text: string): void => void process.stdout.write(`${text}\n`);

export async function benchJobs(): Promise<void> {
  const scope = new TeardownScope();
  const targets: QueueTarget[] = [];
  try {
    targets.push(await startGossipRaft(scope));
    for (const [name, start] of baselines) {
      const target = await start(scope);
      if (target === undefined) print(`skipping ${name}: not installed`);
      else targets.push(target);
    }
    print(
      `| jobs of 256 B, median of ${rounds} | ${targets.map(({ name }) => name).join(' | ')} |`,
    );
    print(`|---|${targets.map(() => '---|').join('')}`);
    const latencies: number[] = [];
    for (const target of targets) latencies.push(await startLatencyMs(target));
    const latencyCells = latencies.map(ms => `${ms.toFixed(2)} ms`);
    print(`| latency from add to start, idle queue | ${latencyCells.join(' | ')} |`);
    for (const workload of workloads) {
      const results = targets.map((): Measurement[] => []);
      for (let round = 0; round < rounds; round += 1) {
        for (const [index, target] of targets.entries()) {
          results[index]?.push(await workload.run(target));
          await target.finishDeferredWork?.();
        }
      }
      const cells = results.map(measured => {
        const perSecond = median(measured.map(result => result.perSecond));
        const cpuUs = median(measured.map(result => result.cpuUs));
        return `${Math.round(perSecond).toLocaleString('en')}/s, ${Math.round(cpuUs)} us of CPU`;
      });
      print(`| ${workload.label} | ${cells.join(' | ')} |`);
    }
  } finally {
    await scope.end();
  }
}
