import assert from 'node:assert/strict';
import { type FillSource, fillJournal } from '../../../src/backup/fill/fill-journal.ts';
import { listTargetSources } from '../../../src/backup/fill/target-sources.ts';
import { HiddenEntries } from '../../../src/backup/maintenance/hidden-entries.ts';
import { type SeqRange, subtractRanges } from '../../../src/common/seq-range.ts';
import type { BackupItem } from '../../../src/formats/backup-items.ts';
import { type ArchivedBatch, isHole } from '../../../src/formats/journal-batch.ts';
import { BatchTable } from '../../../src/machines/journal/batch-table.ts';
import type { Case } from '../../fixtures/cases.ts';
import { BackedUpLog } from '../harness.ts';

async function listItems(log: BackedUpLog, fromSeq = 1): Promise<BackupItem[]> {
  let all: BackupItem[] = [];
  await log.readBase(fromSeq, async ({ items }) => {
    all = await Array.fromAsync(items);
  });
  return all;
}

function toFile(items: readonly BackupItem[]): FillSource {
  async function* read(): AsyncGenerator<BackupItem> {
    yield* items;
  }
  return { name: 'file', read: (_, use) => use(read()) };
}

const makeFile = async (log: BackedUpLog): Promise<FillSource> => toFile(await listItems(log));

/** As after 100,000 later appends. Only entries can then prove a backup. */
function forgetBatches(log: BackedUpLog): BackedUpLog {
  Object.assign(log.journal, { byBatchId: new BatchTable(1024) });
  return log;
}

/** Loses entries, and returns the supplied ones as `SEQ/HISTORY`, and the holes as `(FIRST-LAST)`. */
async function fill(
  log: BackedUpLog,
  sources: readonly FillSource[],
  ...lost: readonly (readonly [number, number])[]
): Promise<string> {
  log.missing = lost.map(([firstSeq, lastSeq]) => ({ firstSeq, lastSeq }));
  const supplied: ArchivedBatch[] = [];
  const task = {
    present: await HiddenEntries.download(log, log.clusterId),
    async readBatch(seq: number) {
      const item = (await listItems(log, seq)).find(({ type }) => type !== 'record');
      return item?.type === 'batch' ? item.batch : undefined;
    },
    supply: async (batches: readonly ArchivedBatch[]) => void supplied.push(...batches),
    report: log.options.report,
  };
  let missing: readonly SeqRange[] = log.missing;
  for (const source of sources)
    missing = subtractRanges(missing, await fillJournal({ ...task, missing }, source));
  return supplied.flatMap(describeBatch).join(' ');
}

function describeBatch({ firstSeq, count, data }: ArchivedBatch): string[] {
  if (isHole({ data })) return [`(${firstSeq}-${firstSeq + count - 1})`];
  const entries: { seq: number; history: number }[] = JSON.parse(Buffer.from(data).toString());
  return entries.map(({ seq, history }) => `${seq}/${history}`);
}

export const fillCases: readonly Case[] = [
  {
    title: 'a later equal entry proves a backup, which supplies exactly the missing entries',
    async run() {
      const log = new BackedUpLog().write(5);
      const file = await makeFile(log);
      assert.equal(await fill(forgetBatches(log), [file], [2, 3], [7, 8]), '2/0 3/0 7/0 8/0');
    },
  },
  {
    title:
      "a backup that ends within a missing range is proven only by the cluster's table of batches",
    async run() {
      const log = new BackedUpLog().write(2);
      const file = await makeFile(log);
      assert.equal(await fill(log.write(2), [file], [3, 6]), '3/0 4/0');
      assert.equal(await fill(forgetBatches(log), [file], [3, 6]), '');
      assert.match(log.reports.join(), /has journal entries 3 to 4, but shares no later entry/);
    },
  },
  {
    title: 'a backup of a discarded history supplies only the entries before the rollback',
    async run() {
      for (const prepare of [(log: BackedUpLog) => log, forgetBatches]) {
        const log = new BackedUpLog().write(2);
        const { index } = log;
        const file = await makeFile(log.write(3));
        prepare(log.rollBack(index).write(3));
        assert.equal(await fill(log, [file], [1, 2], [5, 8]), '1/0 2/0');
      }
    },
  },
  {
    title: 'an entry that the cluster has trimmed does not take the place of a proof',
    async run() {
      const log = new BackedUpLog().write(1, 'a').write(1, 'b').write(1, 'a');
      const file = await makeFile(log);
      assert.equal(await fill(forgetBatches(log.trim('b')), [file], [1, 2]), '1/0 2/0');
    },
  },
  {
    title: 'a hole is supplied only if the cluster hides its entries too',
    async run() {
      const hiders = [
        (log: BackedUpLog) => log.trim('b'),
        (log: BackedUpLog) => log.do({ op: 'journal.declareLost', firstSeq: 3, lastSeq: 4 }),
      ];
      for (const hide of hiders) {
        const log = new BackedUpLog().write(1, 'a').write(1, 'b').write(2, 'a');
        const { index } = log;
        hide(log);
        const file = await makeFile(log);
        assert.equal(await fill(log, [file], [1, 6]), '1/0 2/0 (3-4) 5/0 6/0');
        assert.equal(await fill(log.rollBack(index), [file], [1, 6]), '1/0 2/0 5/0 6/0');
        assert.match(log.reports.join(), /lacks journal entries 3 to 4 because of a trim/);
      }
    },
  },
  {
    title: 'a damaged target supplies its remaining entries',
    async run() {
      const log = new BackedUpLog();
      await log.write(4).backUp(undefined, 1);
      log.store.damage(log.store.listKeys('journal')[1]);
      const target = await listTargetSources(log.store, log.clusterId, log.options.report);
      assert.equal(await fill(log, target, [3, 6]), '5/0 6/0');
    },
  },
  {
    title: 'the placeholders in a file of 0.10.0 are not supplied',
    async run() {
      const log = new BackedUpLog().write(4);
      const data = Buffer.from('[{"lost":true},{"lost":true}]');
      const items = (await listItems(log)).map(item =>
        item.type === 'batch' && item.batch.firstSeq === 3
          ? { ...item, batch: { ...item.batch, data } }
          : item,
      );
      assert.equal(await fill(log, [toFile(items)], [3, 6]), '5/0 6/0');
    },
  },
  {
    title: 'a target supplies entries from its objects, and from the log of an older range',
    async run() {
      const log = new BackedUpLog();
      await log.write(2).backUp();
      await log.write(2).backUp();
      log.missing = [{ firstSeq: 5, lastSeq: 10 }];
      await log.write(2).compact().backUp();
      const sources = await listTargetSources(log.store, log.clusterId, log.options.report);
      assert.equal(await fill(log, sources, [3, 10]), '3/0 4/0 5/0 6/0 7/0 8/0');
    },
  },
];
