import test from 'ava';
import type { Entry, MonotonicMs, WallMs } from '../../../src/consensus/state/types.ts';
import { Snapshotter } from '../../../src/host/core/snapshotter.ts';
import { createReplicatedState } from '../../../src/machines/runtime/replicated-state.ts';
import { entry } from '../../storage/crash-points.ts';
import { snapshotterCases } from './snapshotter-cases.ts';

const entryBytes = 100;

/** Applies 60 entries and returns the indexes at which snapshots of `sizeBytes` were taken. */
async function collectSnapshotIndexes(lastSizeBytes: number, sizeBytes: number): Promise<number[]> {
  const saved: number[] = [];
  const snapshotter = new Snapshotter({
    store: {
      save: async ({ index }) => {
        saved.push(index);
        return { sizeBytes };
      },
    },
    clock: { monotonicNow: () => 0 as MonotonicMs, wallNow: () => 0 as WallMs },
    intervalBytes: 5 * entryBytes,
    lastSizeBytes,
    lastIndex: 0,
    onSaved: () => Promise.resolve(),
    waitForEntry: () => Promise.resolve(),
    onFailure: error => {
      throw error;
    },
  });
  const state = createReplicatedState();
  for (let index = 1; index <= 60; index += 1) {
    state.appliedIndex = index;
    const payload = new Uint8Array(entryBytes);
    snapshotter.onApplied(state, { ...entry(index, 1), kind: 'command', payload } as Entry);
    await new Promise(resolve => setImmediate(resolve));
  }
  await snapshotter.stop();
  return saved;
}

test('Snapshotter takes the next snapshot only after the log has grown by the size of the previous snapshot, even across a restart', async t => {
  t.deepEqual(
    await collectSnapshotIndexes(0, 100),
    [5, 10, 15, 20, 25, 30, 35, 40, 45, 50, 55, 60],
  );
  t.deepEqual(await collectSnapshotIndexes(0, 20 * entryBytes), [5, 25, 45]);
  t.deepEqual(await collectSnapshotIndexes(30 * entryBytes, 10 * entryBytes), [30, 40, 50, 60]);
});

for (const { title, run } of snapshotterCases)
  test(title, t => t.notThrowsAsync(async () => run()));
