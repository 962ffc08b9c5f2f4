import { count, optional } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { hourMs } from '../../common/units.ts';
import { operation, unitCost } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { remedyWithReserve } from '../contract/when-full.ts';
import { needsServer } from './permissions.ts';
import { authSlot, backupKindCodec, updateAuth } from './state.ts';

/** One day, and two hours for a slow or delayed run. Changing it requires a new feature level. */
export const defaultBackupMaxAgeMs = 26 * hourMs;

/** The age at which the backup is overdue, or 0 for never. If omitted, the last limit stays. */
const maxAgeCodec = optional(count());

const recordRules = {
  output: {},
  permission: needsServer,
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: unitCost,
} as const;

/** Records that a backup of an unknown kind is complete. */
export const recordBackup = operation({
  code: 18,
  since: featureLevels.usageRecords,
  input: { maxAgeMs: maxAgeCodec },
  ...recordRules,
  apply: (draft, input) => {
    const { lastBackup } = draft.get(authSlot);
    const maxAgeMs = input.maxAgeMs ?? lastBackup?.maxAgeMs ?? defaultBackupMaxAgeMs;
    updateAuth(draft, { lastBackup: { atMs: draft.at.wallMs, maxAgeMs } });
    return {};
  },
  text: ({ maxAgeMs }) => `AUTH BACKUP${formatLimit(maxAgeMs)}`,
});

/** Records that a backup is complete. It leaves the other kinds alone, so that it hides no failure. */
export const recordBackupKind = operation({
  code: 23,
  since: featureLevels.backupKinds,
  input: { kind: backupKindCodec, maxAgeMs: maxAgeCodec },
  ...recordRules,
  apply: (draft, { kind, maxAgeMs: requestedMs }) => {
    const { lastBackup, backups } = draft.get(authSlot);
    // One update beside a following backup is a repair, which nothing repeats.
    const defaultMs = kind === 'target' && backups.has('follow') ? 0 : defaultBackupMaxAgeMs;
    const maxAgeMs = requestedMs ?? (backups.get(kind) ?? lastBackup)?.maxAgeMs ?? defaultMs;
    updateAuth(draft, {
      backups: backups.with(kind, { kind, atMs: draft.at.wallMs, maxAgeMs }),
      // After an upgrade, a job's record without a kind would become overdue. Its limit identifies it.
      lastBackup: lastBackup?.maxAgeMs === maxAgeMs ? undefined : lastBackup,
    });
    return {};
  },
  text: ({ kind, maxAgeMs }) => `AUTH BACKUP ${kind.toUpperCase()}${formatLimit(maxAgeMs)}`,
});

const formatLimit = (maxAgeMs: number | undefined): string =>
  maxAgeMs === undefined ? '' : ` MAX_AGE ${maxAgeMs}`;
