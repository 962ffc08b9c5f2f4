import { count, optional } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { hourMs } from '../../common/units.ts';
import { operation, unitCost } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { remedyWithReserve } from '../contract/when-full.ts';
import { needsServer } from './permissions.ts';
import { authSlot, updateAuth } from './state.ts';

/** One day, and two hours for a slow or delayed run. Changing it requires a new feature level. */
export const defaultBackupMaxAgeMs = 26 * hourMs;

/** Records that a backup is complete. */
export const recordBackup = operation({
  code: 18,
  since: featureLevels.usageRecords,
  input: {
    /** The age at which the backup is overdue, or 0 for never. If omitted, the last limit stays. */
    maxAgeMs: optional(count()),
  },
  output: {},
  permission: needsServer,
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, input) => {
    const { lastBackup } = draft.get(authSlot);
    const maxAgeMs = input.maxAgeMs ?? lastBackup?.maxAgeMs ?? defaultBackupMaxAgeMs;
    updateAuth(draft, { lastBackup: { atMs: draft.at.wallMs, maxAgeMs } });
    return {};
  },
  text: ({ maxAgeMs }) => `AUTH BACKUP${maxAgeMs === undefined ? '' : ` MAX_AGE ${maxAgeMs}`}`,
});
