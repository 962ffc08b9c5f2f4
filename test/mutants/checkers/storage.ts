import { brokenCase } from '../../fixtures/cases.ts';
import { checkGap } from '../../host/gap-check.ts';
import { checkJournalReading } from '../../host/journal-runs.ts';
import {
  checkArchiveCrashes,
  checkArchiveDamage,
  checkBrokenOff,
  checkDropped,
  checkExtending,
} from '../../storage/archive-damage.ts';
import { checkBackupDamage } from '../../storage/backup-damage.ts';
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
  { name: 'write-through appends', rooms: ['storage'], run: () => brokenCase(writeThroughCases) },
  { name: 'data directories', rooms: ['storage'], run: () => brokenCase(dataDirectoryCases) },
  {
    name: 'journal reads',
    rooms: ['host', 'storage'],
    run: async () => checkGap() ?? (await checkJournalReading(60)),
  },
  { name: 'corrupt backups', rooms: ['storage', 'formats'], run: checkBackupDamage },
  {
    name: 'metadata crash points and bit flips',
    rooms: ['storage'],
    run: () => [...checkMetadataCrashes(10), ...checkMetadataFlips()][0],
  },
  {
    name: 'snapshot crash points',
    rooms: ['storage'],
    run: async () => (await checkSnapshotCrashes(10))[0],
  },
  {
    name: 'archive corruption',
    rooms: ['storage'],
    run: async () =>
      (await checkExtending()) ??
      (await checkBrokenOff()) ??
      (await checkDropped()) ??
      [...(await checkArchiveDamage()), ...(await checkArchiveCrashes(5))][0],
  },
  { name: 'log scrubbing', rooms: ['storage'], run: checkRunningLog },
  { name: 'bit flips', rooms: ['storage'], run: async () => (await checkBitFlips())[0] },
  {
    name: 'crash points',
    rooms: ['storage'],
    run: async () => (await tryAllCrashPoints(8, 1)).violations[0],
  },
];
