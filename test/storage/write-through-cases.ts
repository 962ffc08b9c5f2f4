import assert from 'node:assert/strict';
import { Random } from '../../src/simulation/core/random.ts';
import { FailedSync } from '../../src/storage/fs/file-system.ts';
import {
  createSegment,
  type Segment,
  writeDurably,
  writeMark,
} from '../../src/storage/log/segment.ts';
import type { Case } from '../fixtures/cases.ts';
import { SimulatedDisk } from './simulated-disk.ts';

const records = Buffer.alloc(100, 1);

async function begun(): Promise<{ readonly disk: SimulatedDisk; readonly segment: Segment }> {
  const disk = new SimulatedDisk();
  const options = { firstIndex: 1, directoryId: 'directory-1', fillBytes: 1000 };
  return { disk, segment: await createSegment(disk, '/data', options) };
}

function assertAllSurvives(disk: SimulatedDisk, { path }: Segment): void {
  assert.ok(disk.content(path).includes(records));
  for (let seed = 1; seed <= 20; seed += 1) {
    assert.deepEqual(disk.afterPowerLoss(new Random(seed)).content(path), disk.content(path));
  }
}

/** A write with O_DSYNC makes its own bytes durable, and no others. */
export const writeThroughCases: readonly Case[] = [
  {
    title: 'records that fit in preallocated space are durable without an fdatasync',
    play: async () => {
      const { disk, segment } = await begun();
      segment.file.datasync = () => assert.fail('unexpected fdatasync');
      await writeDurably(segment, records);
      assertAllSurvives(disk, segment);
    },
  },
  {
    title: 'an unsynced mark becomes durable with the records that follow it',
    play: async () => {
      const { disk, segment } = await begun();
      await writeMark(segment, 0);
      await writeDurably(segment, records);
      assertAllSurvives(disk, segment);
    },
  },
  {
    title: 'a mark is skipped on a full disk, and the next records use its offset',
    play: async () => {
      const { disk, segment } = await begun();
      const { endOffset } = segment;
      disk.errorAt = disk.operationCount + 1;
      await writeMark(segment, 0);
      await writeDurably(segment, records);
      assert.equal(disk.content(segment.path).indexOf(records), endOffset);
      assertAllSurvives(disk, segment);
    },
  },
  ...(['write', 'flush'] as const).map((half, place) => ({
    title: `records are rewritten, not just synced, if the ${half} runs out of space`,
    play: async () => {
      const { disk, segment } = await begun();
      disk.errorAt = disk.operationCount + 1 + place;
      await writeDurably(segment, records);
      assertAllSurvives(disk, segment);
    },
  })),
  {
    title: 'an I/O error during write-through is treated as a failed fsync',
    play: async () => {
      const { disk, segment } = await begun();
      Object.assign(disk, { errorAt: disk.operationCount + 2, errorCode: 'EIO' });
      await assert.rejects(writeDurably(segment, records), FailedSync);
    },
  },
];
