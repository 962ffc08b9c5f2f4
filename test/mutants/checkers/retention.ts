import { deletionCases } from '../../host/journal/deletion-cases.ts';
import { journalStartCases } from '../../host/journal/journal-start-cases.ts';
import { lastCopyCases } from '../../host/journal/last-copy-cases.ts';
import { laterHoleCases } from '../../host/journal/later-hole-cases.ts';
import { lostRangeCases } from '../../host/journal/lost-range-cases.ts';
import { groupCases } from '../../host/retention/group-cases.ts';
import { retentionCases } from '../../host/retention/retention-cases.ts';
import { trimCases } from '../../host/retention/trim-cases.ts';
import { gapCases } from '../../sdk/client/gap-cases.ts';
import { expiryCases } from '../../simulation/retention/expiry-cases.ts';
import { readerSeeds } from '../../simulation/retention/reader-seeds.ts';
import { smallDiskCases } from '../../simulation/retention/small-disk-cases.ts';
import type { Checker } from '../checker.ts';

export const checkers: readonly Checker[] = [
  {
    name: 'trims and expiry',
    focus: 'retention',
    cases: () => [...expiryCases, ...trimCases, ...retentionCases, ...groupCases],
  },
  { name: 'deletions', focus: 'retention', cases: () => [...deletionCases, ...journalStartCases] },
  { name: 'lost ranges', focus: 'losses', cases: () => [...lostRangeCases, ...lastCopyCases] },
  { name: 'later holes', focus: 'losses', cases: () => laterHoleCases },
  { name: 'readers and gaps', focus: 'losses', cases: () => [...gapCases, ...readerSeeds] },
  { name: 'small disks', focus: 'retention', cases: () => smallDiskCases },
];
