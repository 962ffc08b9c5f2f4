import { writeLaneCases } from '../../client/write/write-lanes-cases.ts';
import { bufferBudgetCases } from '../../common/memory/buffer-budget-cases.ts';
import { connectionCases } from '../../common/platform/connection-cases.ts';
import { spareCapacityCases } from '../../gateway/spare-capacity-cases.ts';
import { tableCases } from '../../host/core/table-cases.ts';
import { fullDiskCases } from '../../server/full-disk-cases.ts';
import { proposeWriteCases } from '../../server/rpc/propose-writes-cases.ts';
import { seamCases } from '../../server/rpc/seam-cases.ts';
import { diskSpaceCases } from '../../storage/fs/disk-space-cases.ts';
import { downloadCases } from '../../transport/download-cases.ts';
import type { Checker } from '../checker.ts';

/** Checkers for exhausted resources, cheapest first. */
export const checkers: readonly Checker[] = Object.entries({
  'connection limits': connectionCases,
  'buffer budget': bufferBudgetCases,
  'expensive writes': proposeWriteCases,
  'calls within a process': seamCases,
  'write lanes': writeLaneCases,
  'disk space': diskSpaceCases,
  'full tables': tableCases,
  'spare capacity': spareCapacityCases,
  'full disks': fullDiskCases,
  'broken downloads': downloadCases,
}).map(([name, cases]) => ({ name, focus: 'limits', cases: () => cases }));
