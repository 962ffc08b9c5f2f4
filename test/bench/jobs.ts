import { setTimeout as wait } from 'node:timers/promises';
import { Owner } from '../fixtures/owner.ts';
import { type Peer, startBullMq, startOurs } from './job-peers.ts';
import { median } from './measured.ts';
import { startNats } from './nats-peer.ts';

/*
 * `npm run bench -- jobs`: compares job throughput and latency with BullMQ and NATS. Runs alternate
 * between the systems, so background noise affects all of them.
 */

const seconds = 4;
/** Time allowed for a worker to start its lease renewal thread. */
const workerStartMs = 3000;
const rounds = 3;

type Measured = { readonly perSecond: number; readonly cpuUs: number };
type Work = { readonly what: string; run(peer: Peer): Promise<Measured> };

/** Measures a counter's rate and the CPU time per increment, for the servers and this process. */
async function counted(peer: Peer, happened: () => number): Promise<Measured> {
  const [before, ownBefore, countBefore] = [peer.cpuUs(), process.cpuUsage(), happened()];
  const startedAt = performance.now();
  await wait(1000 * seconds);
  const count = happened() - countBefore;
  const { user, system } = process.cpuUsage(ownBefore);
  const perSecond = (1000 * count) / (performance.now() - startedAt);
  return { perSecond, cpuUs: (peer.cpuUs() - before + user + system) / Math.max(1, count) };
}

/** Adds jobs from concurrent clients until `stop()`. `count()` returns the number added so far. */
function adding(peer: Peer, clients: number, perRequest: number) {
  let count = 0;
  let isOver = false;
  const add = async (): Promise<void> => {
    while (!isOver) {
      await peer.add(perRequest);
      count += perRequest;
    }
  };
  const all = Promise.all(Array.from({ length: clients }, add));
  const stop = async (): Promise<void> => {
    isOver = true;
    await all;
  };
  return { count: () => count, stop };
}

const addWork = (clients: number, perRequest: number): Work => ({
  what: `add in batches of ${perRequest}, ${clients} clients`,
  run: async peer => {
    const load = adding(peer, clients, perRequest);
    await wait(500);
    const measured = await counted(peer, load.count);
    await load.stop();
    return measured;
  },
});

const processWork = (slots: number): Work => ({
  what: `process a backlog, concurrency ${slots}`,
  run: async peer => {
    for (let added = 0; added < 20_000; added += 1000) await peer.add(1000);
    let done = 0;
    const close = peer.work(slots, () => {
      done += 1;
    });
    await wait(workerStartMs);
    const measured = await counted(peer, () => done);
    await close();
    return measured;
  },
});

const bothWork: Work = {
  what: 'add and process together, 32 clients, concurrency 50',
  run: async peer => {
    let done = 0;
    const close = peer.work(50, () => {
      done += 1;
    });
    const load = adding(peer, 32, 1);
    await wait(workerStartMs);
    const measured = await counted(peer, () => done);
    await load.stop();
    await close();
    return measured;
  },
};

const works = [addWork(64, 1), addWork(8, 100), processWork(1), processWork(50), bothWork];

/** Returns the median time from adding a job to its start on an idle queue, in milliseconds. */
async function startLatencyMs(peer: Peer): Promise<number> {
  let begun = (): void => undefined;
  const close = peer.work(1, () => begun());
  // Let the worker drain any leftover jobs first.
  await wait(3000);
  const all: number[] = [];
  for (let time = 0; time < 200; time += 1) {
    const started = new Promise<void>(resolve => {
      begun = resolve;
    });
    const addedAt = performance.now();
    await Promise.all([peer.add(1), started]);
    all.push(performance.now() - addedAt);
    await wait(5);
  }
  await close();
  return all.sort((a, b) => a - b)[all.length >> 1] ?? 0;
}

const others = [
  ['redis-server', startBullMq],
  ['nats-server', startNats],
] as const;

const print = (text: string): void => void process.stdout.write(`${text}\n`);

export async function benchJobs(): Promise<void> {
  const owner = new Owner();
  const peers: Peer[] = [];
  try {
    peers.push(await startOurs(owner));
    for (const [name, start] of others) {
      const peer = await start(owner);
      if (peer === undefined) print(`skipping ${name}: not installed`);
      else peers.push(peer);
    }
    print(`| jobs of 256 B, median of ${rounds} | ${peers.map(({ name }) => name).join(' | ')} |`);
    print(`|---|${peers.map(() => '---|').join('')}`);
    const latencies: number[] = [];
    for (const peer of peers) latencies.push(await startLatencyMs(peer));
    const told = latencies.map(ms => `${ms.toFixed(2)} ms`);
    print(`| latency from add to start, idle queue | ${told.join(' | ')} |`);
    for (const work of works) {
      const results = peers.map((): Measured[] => []);
      for (let round = 0; round < rounds; round += 1) {
        for (const [place, peer] of peers.entries()) results[place]?.push(await work.run(peer));
      }
      const cells = results.map(measured => {
        const perSecond = median(measured.map(one => one.perSecond));
        const cpuUs = median(measured.map(one => one.cpuUs));
        return `${Math.round(perSecond).toLocaleString('en')}/s, ${Math.round(cpuUs)} us of CPU`;
      });
      print(`| ${work.what} | ${cells.join(' | ')} |`);
    }
  } finally {
    await owner.end();
  }
}
