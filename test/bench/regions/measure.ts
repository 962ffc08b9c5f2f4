import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { createEvent, createEvents } from '../../regions/cluster.ts';
import type { System } from './systems.ts';

/** The figure of each row, by its title. */
export type Figures = Record<string, string>;

const eventBytes = JSON.stringify(createEvent()).length;
const monthMs = 30 * 86_400_000;

async function repeat(
  count: number,
  pauseMs: number,
  call: () => Promise<unknown>,
): Promise<number[]> {
  const durationsMs: number[] = [];
  while (durationsMs.length < count) {
    const startMs = performance.now();
    await call();
    durationsMs.push(performance.now() - startMs);
    await sleep(pauseMs);
  }
  return durationsMs;
}

async function measureMedian(call: () => Promise<unknown>): Promise<string> {
  const durationsMs = (await repeat(31, 100, call)).sort((a, b) => a - b);
  const medianMs = durationsMs[durationsMs.length >> 1] ?? 0;
  return `${medianMs.toFixed(medianMs < 10 ? 1 : 0)} ms`;
}

async function measureUploads({ far }: System): Promise<string> {
  const createText = (): string => JSON.stringify(createEvents(20)).replaceAll('"', '');
  const batch = createEvents(280, () => ({ ...createEvent(), text: createText() }));
  const [startMs, counts] = [performance.now(), { done: 0, failed: 0 }];
  const write = async (): Promise<void> => {
    while (performance.now() - startMs < 10_000) {
      const isDone = await far.append('large', batch).then(
        () => true,
        () => false,
      );
      counts[isDone ? 'done' : 'failed'] += 1;
    }
  };
  await Promise.all(Array.from({ length: 4 }, write));
  const rate = (counts.done * JSON.stringify(batch).length) / 1000 / (performance.now() - startMs);
  if (counts.done === 0) return 'all fail';
  return `${rate.toFixed(1)} MB/s${counts.failed > 0 ? ` (${counts.failed} failed)` : ''}`;
}

/** Measures calls across regions. */
export async function measureRegions(system: System): Promise<Figures> {
  const { near, far } = system;
  const warmUp = () => repeat(25, 0, () => near.append('short', [createEvent()]));
  await Promise.all(Array.from({ length: 40 }, warmUp));
  await repeat(300, 0, far.readStaleKey);
  return {
    'One write, beside the leader': await measureMedian(() => near.append('one', [createEvent()])),
    'One write, 140 ms from the leader': await measureMedian(() =>
      far.append('one', [createEvent()]),
    ),
    'A possibly stale key, read there': await measureMedian(far.readStaleKey),
    '20 events, read there': await measureMedian(() => far.read('short', 20)),
    '1,000 events, read there': await measureMedian(() => far.read('short', 1000)),
    'Four writers of 1 MB there': await measureUploads(system),
  };
}

/** Measures the bytes between zones, beyond those of an idle cluster. */
export async function measureZones({ network, near, far }: System): Promise<Figures> {
  // Followers take this long to settle on their sources.
  await sleep(12_000);
  const idle = (await network.countBytes(() => sleep(20_000))) / 20_000;
  const perByte = async (eventCount: number, work: () => Promise<unknown>): Promise<string> => {
    const bytes = await network.countBytes(() => work().then(() => sleep(1500)), idle);
    const ratio = Math.max(0, bytes) / (eventCount * eventBytes);
    return ratio.toFixed(ratio < 10 ? 2 : 0);
  };
  const appendSingly = () => repeat(200, 45, () => near.append('one', [createEvent()]));
  const appendBatches = () => repeat(30, 200, () => near.append('long', createEvents(1000)));
  const read = () => repeat(30, 0, async () => assert.equal(await far.read('long', 1000), 1000));
  return {
    'Idle traffic between zones, GB a month': ((idle * monthMs) / 1e9).toFixed(0),
    'Bytes between zones per byte appended, 20 events a second': await perByte(200, appendSingly),
    'The same, in batches of 1,000': await perByte(30_000, appendBatches),
    'Bytes between zones per byte read': await perByte(30_000, read),
  };
}
