import { findFailingCase } from '../../fixtures/cases.ts';
import { checkGap } from '../../host/gap-check.ts';
import { checkJournalReading } from '../../host/journal-runs.ts';
import {
  checkArchiveCorruption,
  checkArchiveCrashes,
  checkDropped,
  checkExtending,
  checkInterruptedTransfer,
} from '../../storage/archive-damage.ts';
import { checkBackupCorruption } from '../../storage/backup-damage.ts';
import { checkBitFlips } from '../../storage/bit-flips.ts';
import { tryAllCrashPoints } from '../../storage/crash-points.ts';
import { dataDirectoryCases } from '../../storage/metadata/data-directory-cases.ts';
import { checkMetadataCrashes, checkMetadataFlips } from '../../storage/metadata-crashes.ts';
import { checkRunningLog } from '../../storage/running-log.ts';
import { checkSnapshotCrashes } from '../../storage/snapshot-crashes.ts';
import { writeThroughCases } from '../../storage/write-through-cases.ts';
import type { Checker } from '../checker.ts';

/** Checkers for durability and corruption handling, cheapest first. */
export const checkers: readonly Checker[] = [
  {
    name: 'write-through appends',
    modules: ['storage'],
    run: () => findFailingCase(writeThroughCases),
  },
  {
    name: 'data directories',
    modules: ['storage'],
    run: () => findFailingCase(dataDirectoryCases),
  },
  {
    name: 'journal reads',
    modules: ['host', 'storage'],
    run: async () => checkGap() ?? (await checkJournalReading(60)),
  },
  { name: 'corrupt backups', modules: ['storage', 'formats'], run: checkBackupCorruption },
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
    run: async () => (await tryAllCrashPoints(8, 1)).violations[0],
  },
];
