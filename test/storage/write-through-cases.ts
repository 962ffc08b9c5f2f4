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
    title: 'records that fit into the zeros are durable without a sync of the file',
    play: async () => {
      const { disk, segment } = await begun();
      segment.file.datasync = () => assert.fail('it was synced');
      await writeDurably(segment, records);
      assertAllSurvives(disk, segment);
    },
  },
  {
    title: 'a mark becomes durable with the records behind it',
    play: async () => {
      const { disk, segment } = await begun();
      await writeMark(segment, 0);
      await writeDurably(segment, records);
      assertAllSurvives(disk, segment);
    },
  },
  {
    title: 'a mark that finds no room is left out, and the next records take its place',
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
    title: `records whose ${half} finds no room are written again, not only synced`,
    play: async () => {
      const { disk, segment } = await begun();
      disk.errorAt = disk.operationCount + 1 + place;
      await writeDurably(segment, records);
      assertAllSurvives(disk, segment);
    },
  })),
  {
    title: 'any other error of such a write is a failed sync',
    play: async () => {
      const { disk, segment } = await begun();
      Object.assign(disk, { errorAt: disk.operationCount + 2, errorCode: 'EIO' });
      await assert.rejects(writeDurably(segment, records), FailedSync);
    },
  },
];
