import assert from 'node:assert/strict';
import { listOperations } from '../../../src/backup/restore/list-operations.ts';
import { dayMs, hourMs } from '../../../src/common/units.ts';
import type { Case } from '../../fixtures/cases.ts';
import { putKey } from '../../fixtures/commands.ts';
import { type BackedUpLog, createHistory } from '../harness.ts';

async function list(log: BackedUpLog, sinceMs = 0, untilMs = Infinity) {
  const entries = [];
  for await (const entry of listOperations(log.options, { sinceMs, untilMs })) entries.push(entry);
  return { entries, indexes: entries.map(({ index }) => index).join(' ') };
}

export const clockCases: readonly Case[] = [
  {
    title: 'a time restores its own point after the clock was ahead or behind for a moment',
    async run() {
      for (const stepMs of [hourMs, -hourMs]) {
        const log = await createHistory();
        await log.stepClock(stepMs).write().stepClock(-stepMs).write(3).backUp();
        for (const { index, wallMs } of log.entries.slice(7, -1))
          if (index !== 13 && index !== 14) await log.expectRestore({ atMs: wallMs + 1 }, index);
        await log.expectRefusal({ atMs: log.wallMs + 1 }, /moved back|ranges are stored/);
      }
    },
  },
  {
    title: 'a time that the clock has skipped for good restores the point before the step',
    async run() {
      const log = await createHistory();
      await log.stepClock(hourMs).write().backUp();
      await log.expectRestore({ atMs: log.wallMs - hourMs / 2 }, 12);
    },
  },
  {
    title: 'a time that two points have is refused with the index of each',
    async run() {
      for (const step of ['stepClock', 'elect'] as const) {
        const log = await createHistory();
        const atMs = log.wallMs - 1500;
        await log.write()[step](-5000).write(9).backUp();
        await log.write().backUp();
        await log.expectRefusal({ atMs }, /--index 10: current.*\n *--index 1[56]: current/);
      }
    },
  },
  {
    title: 'a time is found without reading the whole log',
    async run() {
      const log = await createHistory();
      for (let round = 0; round < 30; round += 1) await log.write().backUp();
      log.store.requestCount = 0;
      await log.expectRestore({ atMs: log.entries[8]?.wallMs }, 9);
      assert.ok(log.store.requestCount < 20);
    },
  },
  {
    title: 'bases and pruning continue after a base from the future',
    async run() {
      const log = await createHistory();
      const { index } = await log.stepClock(30 * dayMs).backUp();
      log.stepClock(-30 * dayMs);
      for (let round = 0; round < 6; round += 1) await log.write(3).backUp(6000);
      assert.ok((await log.readCatalog()).bases.every(base => base.index > index));
    },
  },
  {
    title: 'a wrong clock expires no point',
    async run() {
      for (const step of ['stepClock', 'elect'] as const) {
        const log = await createHistory();
        for (const stepMs of [30 * dayMs, -30 * dayMs, 60 * dayMs])
          await log.store.withoutReads(() =>
            log[step](stepMs)
              .write()
              .backUp(7 * dayMs),
          );
        await log.expectRestore({ index: 4 });
      }
    },
  },
  {
    title: 'a listing has every operation of its period, and marks those without effect',
    async run() {
      const log = await createHistory();
      const sinceMs = log.wallMs - 1000;
      await log.write(2).stepClock(-5000).write(4).backUp();
      assert.equal((await list(log, sinceMs, sinceMs + 2000)).indexes, '11 12 16 17');
      log.entry([{ sequence: 1, transaction: { success: [putKey('k', 'v')] } }], { session: 99 });
      await log.backUp();
      assert.deepEqual((await list(log, log.wallMs)).entries, [
        { index: 20, wallMs: log.wallMs, operations: ['REFUSED SET k v'] },
      ]);
    },
  },
  {
    title: 'a listing reports the entries that it cannot read, and continues after them',
    async run() {
      const log = await createHistory();
      log.store.damage(log.store.listKeys('log')[1]);
      assert.equal((await list(log)).indexes, '5 6 9 10 11 12');
      assert.match(log.reports.join(), /7 to 8 cannot be listed/);
    },
  },
];
