import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, constants, fdatasyncSync, openSync, writeFileSync, writeSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { StartupError } from '../../../src/common/errors/startup-error.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { median } from '../measure.ts';
import { createTempDirectory } from '../queue-targets.ts';

/* Adds the disk and network delays of cloud machines, and measures the delays in effect. */

const cloud = { syncMs: 2, roundTripMs: 1 };
const markerVariable = 'GOSSIP_RAFT_CLOUD_DELAYS';
const source = 'test/bench/comparison/cloud-delays.c';
const sampleCount = 100;
const block = Buffer.alloc(4096, 'x');

/** Whether this process was started by `runWithDelays`. */
export const hasCloudDelays = process.env[markerVariable] !== undefined;

/** Runs this program again with the delays, and returns its exit code. It has no network access. */
export const rerunWithCloudDelays = (): Promise<number> => runWithDelays(cloud, process.argv);

/** Like `rerunWithCloudDelays`, for any command and delays. */
export async function runWithDelays(
  delays: typeof cloud,
  command: readonly string[],
): Promise<number> {
  const scope = new TeardownScope();
  try {
    const program = join(createTempDirectory(scope), 'cloud-delays');
    execFileSync('cc', ['-O2', '-Wall', '-o', program, source], { stdio: 'inherit' });
    const delaysUs = [delays.syncMs, delays.roundTripMs].map(ms => String(1000 * ms));
    const env = { ...process.env, [markerVariable]: '1' };
    const child = spawn(program, [...delaysUs, ...command], { env, stdio: 'inherit' });
    const [code] = (await once(child, 'exit')) as [number | null];
    return code ?? 1;
  } finally {
    await scope.end();
  }
}

/** Returns the times of each operation in milliseconds. Throws if a cloud delay is missing. */
export async function measureDelays(): Promise<readonly (readonly [string, number[]])[]> {
  const scope = new TeardownScope();
  try {
    const path = join(createTempDirectory(scope), 'file');
    const delays = [
      ['TCP round trip', await timeRoundTrips(scope), cloud.roundTripMs],
      ['4 KiB write and fdatasync', timeWrites(path, 0, fdatasyncSync), cloud.syncMs],
      ['4 KiB write with O_DSYNC', timeWrites(path, constants.O_DSYNC), cloud.syncMs],
    ] as const;
    return delays.map(([name, timesMs, cloudMs]) => {
      if (!hasCloudDelays || median(timesMs) >= cloudMs) return [name, timesMs];
      const actual = median(timesMs).toFixed(2);
      throw new StartupError(`--cloud has no effect: ${name} takes ${actual} ms, not ${cloudMs}`);
    });
  } finally {
    await scope.end();
  }
}

async function timeRoundTrips(scope: TeardownScope): Promise<number[]> {
  const server = createServer({ noDelay: true }, socket => socket.pipe(socket));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  scope.teardown(() => server.close());
  const { port } = server.address() as AddressInfo;
  const client = connect({ host: '127.0.0.1', port, noDelay: true });
  scope.teardown(() => client.end());
  await once(client, 'connect');
  const timesMs: number[] = [];
  while (timesMs.length < sampleCount) {
    const startedAt = performance.now();
    client.write('x');
    await once(client, 'data');
    timesMs.push(performance.now() - startedAt);
  }
  return timesMs;
}

function timeWrites(path: string, flags: number, sync?: (file: number) => void): number[] {
  writeFileSync(path, Buffer.alloc(sampleCount * block.length), { flush: true });
  const file = openSync(path, constants.O_WRONLY | flags);
  try {
    return Array.from({ length: sampleCount }, (_, index) => {
      const startedAt = performance.now();
      writeSync(file, block, 0, block.length, index * block.length);
      sync?.(file);
      return performance.now() - startedAt;
    });
  } finally {
    closeSync(file);
  }
}
