import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { defaultRetainedCounts } from '../../src/machines/jobs/settings.ts';
import * as currentSdk from '../../src/sdk/jobs/index.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { installLibrary } from '../fixtures/install-library.ts';
import { buildRelease, type Release } from '../fixtures/release-build.ts';
import type { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/** A job queue under test: Gossip-Raft, BullMQ or NATS. */
export type QueueTarget = {
  readonly name: string;
  /** Adds `count` jobs in one request and resolves when they are durable. */
  add(count: number): Promise<void>;
  /** Starts a worker that calls `onStart` for each job. Resolves with a function that stops it. */
  work(slots: WorkerSlots, onStart: () => void): Promise<() => Promise<void>>;
  /** Waits, for up to 10 s, for work that would slow down the next measurement. */
  finishDeferredWork?(): Promise<void>;
  /** Total CPU time of the queue's servers, in microseconds. */
  cpuUs(): number;
};

/** A worker holds at most `concurrency + prefetch` unfinished jobs. BullMQ cannot prefetch. */
export type WorkerSlots = { readonly concurrency: number; readonly prefetch: number };

export const payload = 'x'.repeat(254);
const ticksPerSecond = 100;

/**
 * Returns the total user and system CPU time of the processes in microseconds, read from `/proc`.
 */
export const readCpuTimeUs = (children: readonly Pick<ChildProcess, 'pid'>[]): number =>
  children.reduce((sum, { pid }) => {
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? [];
    return sum + ((Number(fields[11]) + Number(fields[12])) / ticksPerSecond) * 1e6;
  }, 0);

/**
 * Starts three servers of this build or of a release, with the matching SDK. Every acknowledged job
 * is on the disks of at least two.
 */
export async function startGossipRaft(
  scope: TeardownScope,
  release?: Release,
): Promise<QueueTarget> {
  const program = release && buildRelease(release).main;
  const cluster = await TestCluster.start(scope, { timing: 'default' }, program);
  const { connect, Queue, Worker }: typeof currentSdk = program
    ? await import(pathToFileURL(join(dirname(program), 'jobs.js')).href)
    : currentSdk;
  const client = connect({ config: join(cluster.folder, 'client.json') });
  const queue = new Queue(client, 'bench');
  scope.teardown(() => {
    queue.close();
    client.close();
  });
  return {
    name: release ?? 'gossip-raft, 3 servers',
    add: async count => {
      const jobs = Array.from({ length: count }, () => ({ type: 'work', data: payload }));
      await queue.addBulk(jobs);
    },
    work: async (slots, onStart) => {
      const worker = new Worker(client, 'bench', onStart, { ...slots, autorun: false });
      await worker.waitUntilReady();
      worker.resume();
      return () => worker.close();
    },
    finishDeferredWork: async () => {
      const isEvicted = async () => (await queue.counts()).done <= defaultRetainedCounts.done;
      await until('the eviction of finished jobs', isEvicted);
    },
    cpuUs: () => readCpuTimeUs(cluster.ids.map(id => cluster.process(id))),
  };
}

/** Creates a temporary directory that is removed on teardown. */
export function createTempDirectory(scope: TeardownScope): string {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-peer-'));
  scope.teardown(() => rmSync(folder, { recursive: true }));
  return folder;
}

export function killOnTeardown(scope: TeardownScope, server: ChildProcess): void {
  const exited = once(server, 'exit');
  scope.teardown(async () => {
    server.kill('SIGKILL');
    await exited;
  });
}

/** The part of BullMQ that is used here. */
type BullMq = {
  readonly Queue: new (
    name: string,
    options: object,
  ) => {
    addBulk(jobs: readonly object[]): Promise<unknown>;
    close(): Promise<void>;
  };
  readonly Worker: new (
    name: string,
    handler: () => Promise<void>,
    options: object,
  ) => {
    close(): Promise<void>;
  };
};

export const loadBullMq = (): BullMq => installLibrary('bullmq', 5);

/**
 * Starts BullMQ on one Redis with `appendfsync always`. Returns undefined if Redis is not
 * installed.
 */
export async function startBullMq(scope: TeardownScope): Promise<QueueTarget | undefined> {
  if (spawnSync('redis-server', ['--version']).status !== 0) return undefined;
  const folder = createTempDirectory(scope);
  const bullmq = loadBullMq();
  const [port = 0] = await freePorts(1);
  const durabilityFlags = ['--appendonly', 'yes', '--appendfsync', 'always', '--save', ''];
  const redis = spawn(
    'redis-server',
    ['--port', String(port), '--dir', folder, ...durabilityFlags],
    {
      stdio: ['ignore', 'pipe', 'ignore'],
    },
  );
  killOnTeardown(scope, redis);
  await once(redis.stdout, 'data');
  const connection = { host: '127.0.0.1', port, maxRetriesPerRequest: null };
  const queue = new bullmq.Queue('bench', { connection });
  scope.teardown(() => queue.close());
  const jobs = (count: number) =>
    Array.from({ length: count }, () => ({
      ...{ name: 'work', data: payload },
      opts: { removeOnComplete: 1000 },
    }));
  return {
    name: 'BullMQ 5, one Redis, fsync always',
    add: async count => void (await queue.addBulk(jobs(count))),
    work: async ({ concurrency }, onStart) => {
      const worker = new bullmq.Worker('bench', async () => onStart(), {
        connection,
        concurrency,
      });
      return () => worker.close();
    },
    cpuUs: () => readCpuTimeUs([redis]),
  };
}
