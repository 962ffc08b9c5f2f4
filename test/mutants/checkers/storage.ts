import { damagedRangeCases } from '../../host/journal/damaged-range-cases.ts';
import { checkJournalReading } from '../../host/journal/journal-fixture.ts';
import { checkGap } from '../../host/journal/journal-gap-check.ts';
import {
  checkArchiveCorruption,
  checkArchiveCrashes,
  checkDropped,
  checkExtending,
  checkInterruptedTransfer,
} from '../../storage/archive/archive-corruption.ts';
import { blockCases } from '../../storage/archive/block-cases.ts';
import { damageCases } from '../../storage/archive/damage-cases.ts';
import { replacementCases } from '../../storage/archive/replacement-cases.ts';
import { countCrashPoints, tryCrashPoint } from '../../storage/crash-points.ts';
import { dataDirectoryCases } from '../../storage/directory/data-directory-cases.ts';
import { checkBitFlips } from '../../storage/log/bit-flips.ts';
import { checkRunningLog } from '../../storage/log/scrub-checks.ts';
import { writeThroughCases } from '../../storage/log/write-through-cases.ts';
import { backgroundUpdateCases } from '../../storage/metadata/background-update-cases.ts';
import {
  checkMetadataCrashes,
  checkMetadataFlips,
} from '../../storage/metadata/metadata-crashes.ts';
import {
  checkBackupCorruption,
  checkOverlappingBackups,
} from '../../storage/snapshot/backup-corruption.ts';
import { checkSnapshotCrashes } from '../../storage/snapshot/snapshot-crashes.ts';
import { type Checker, numberedCases } from '../checker.ts';

/** Checkers for durability and corruption handling, cheapest first. */
export const checkers: readonly Checker[] = [
  {
    name: 'write-through appends',
    modules: ['storage'],
    cases: () => writeThroughCases,
  },
  { name: 'background updates', modules: ['storage'], cases: () => backgroundUpdateCases },
  {
    name: 'data directories',
    modules: ['storage'],
    cases: () => dataDirectoryCases,
  },
  {
    name: 'journal reads',
    modules: ['host', 'storage'],
    run: async () => checkGap() ?? (await checkJournalReading(60)),
  },
  { name: 'archive replacement', modules: ['storage'], cases: () => replacementCases },
  {
    name: 'damaged ranges',
    modules: ['host', 'storage'],
    cases: () => [...damageCases, ...damagedRangeCases],
  },
  { name: 'archive blocks', modules: ['storage', 'common'], cases: () => blockCases },
  { name: 'corrupt backups', modules: ['storage', 'formats'], run: checkBackupCorruption },
  { name: 'overlapping backups', modules: ['storage'], run: checkOverlappingBackups },
  {
    name: 'metadata crash points and bit flips',
    modules: ['storage'],
    run: () => [...checkMetadataCrashes(10), ...checkMetadataFlips()][0],
  },
  {
    name: 'snapshot crash points',
    modules: ['storage'],
    run: async () => (await checkSnapshotCrashes(10))[0],
  },
  {
    name: 'archive corruption',
    modules: ['storage'],
    run: async () =>
      (await checkExtending()) ??
      (await checkInterruptedTransfer()) ??
      (await checkDropped()) ??
      [...(await checkArchiveCorruption()), ...(await checkArchiveCrashes(5))][0],
  },
  { name: 'log scrubbing', modules: ['storage'], run: checkRunningLog },
  { name: 'bit flips', modules: ['storage'], run: async () => (await checkBitFlips())[0] },
  {
    name: 'crash points',
    modules: ['storage'],
    cases: async () =>
      numberedCases(
        'operation',
        await countCrashPoints(),
        async point => (await tryCrashPoint(point, 8))[0],
      ),
  },
];
