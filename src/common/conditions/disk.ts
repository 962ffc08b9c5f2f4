import type { ConditionDefinitions } from './definition.ts';

const freeSpace =
  'Delete other files from the disk, enlarge it, or delete keys and jobs. "gossip-raft retention ' +
  'list" names the large prefixes of the journal, and "gossip-raft trim --prefix" trims one.';

/** Disk space, speed and integrity. */
export const diskConditions = {
  diskLow: {
    check: 'disk',
    severity: 'warning',
    summary: 'A disk is nearly full',
    remedy: freeSpace,
    limits: ['limits.diskReserveBytes'],
  },
  diskFull: {
    check: 'disk',
    severity: 'error',
    summary: 'A disk is full, so new data is rejected if a commit needs that server',
    remedy: `${freeSpace} Writes resume automatically.`,
    limits: ['limits.diskReserveBytes', 'diskFull'],
  },
  diskTooSmall: {
    check: 'disk',
    severity: 'error',
    summary: 'A member has stopped following, because the retained data does not fit its disk',
    remedy:
      'Trim the journal, or give that server more disk space. It then catches up automatically.',
    limits: ['limits.diskReserveBytes'],
  },
  diskReserveLow: {
    check: 'disk',
    severity: 'error',
    summary: 'A full disk has nearly no reserve left, so job claims pause and soon all writes fail',
    remedy: 'Delete other files from the disk or enlarge it now.',
    limits: ['limits.diskReserveBytes'],
  },
} as const satisfies ConditionDefinitions;
