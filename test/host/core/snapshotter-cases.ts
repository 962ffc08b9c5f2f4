import assert from 'node:assert/strict';
import type { MonotonicMs, Term, WallMs } from '../../../src/consensus/state/types.ts';
import { Snapshotter } from '../../../src/host/core/snapshotter.ts';
import { captureState } from '../../../src/machines/runtime/encoding/snapshot-records.ts';
import { createReplicatedState } from '../../../src/machines/runtime/replicated-state.ts';
import type { Case } from '../../fixtures/cases.ts';

const readAll = (records: Iterable<Uint8Array>): Buffer =>
  Buffer.concat(Array.from(records, record => Buffer.from(record)));

/** Cases that few simulations reach, because a server must restart from the affected snapshot. */
export const snapshotterCases: readonly Case[] = [
  {
    title: 'a snapshot omits the changes that are made while it waits for the disk',
    run: async () => {
      const state = createReplicatedState();
      const before = readAll(captureState(state));
      let saved: Buffer | undefined;
      const snapshotter = new Snapshotter({
        store: {
          save: async (_, records) => {
            Object.assign(state, { quotaBytes: 2 ** 30 });
            saved = readAll(records);
            return { sizeBytes: saved.length };
          },
        },
        clock: { monotonicNow: () => 0 as MonotonicMs, wallNow: () => 0 as WallMs },
        ...{ intervalBytes: 1, lastSizeBytes: 0, lastIndex: 0 },
        onSaved: () => Promise.resolve(),
        onFailure: assert.ifError,
        waitForEntry: () => Promise.resolve(),
      });
      await snapshotter.takeSnapshot(state, index => ({ term: 1 as Term, index }));
      assert.notDeepEqual(readAll(captureState(state)), before);
      assert.deepEqual(saved, before);
    },
  },
];
