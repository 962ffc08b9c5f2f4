import type { BackupItem } from '../../../src/formats/backup-items.ts';
import { isHole, toRange } from '../../../src/formats/journal-batch.ts';
import { type BackedUpLog, readPoint } from '../harness.ts';

/** Lists the journal that `--allow-journal-loss` restores: `1` is a batch, `(3-4)` a hole and `5-6?` a gap. */
export const listRestored = ({ options }: BackedUpLog): Promise<string> =>
  readPoint({ ...options, allowsJournalLoss: true }, {}, async ({ items }) =>
    (await Array.fromAsync(items)).flatMap(describeItem).join(' '),
  );

function describeItem(item: BackupItem): string[] {
  if (item.type === 'record') return [];
  if (item.type === 'gap') return [`${item.firstSeq}-${item.lastSeq}?`];
  const { firstSeq, lastSeq } = toRange(item.batch);
  return [isHole(item.batch) ? `(${firstSeq}-${lastSeq})` : `${firstSeq}`];
}
