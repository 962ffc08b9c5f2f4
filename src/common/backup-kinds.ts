/**
 * The kinds of backup, each of which has its own age and limit: a file, one update of a target, and
 * a command that follows the cluster. Their order is part of a stored format.
 */
export const backupKinds = ['file', 'target', 'follow'] as const;
export type BackupKind = (typeof backupKinds)[number];

/** The report of a completed backup. */
export type BackupReport = {
  /** Absent if the caller names none, as the command of 0.10.0 does. */
  readonly kind?: BackupKind | undefined;
  /** The age at which the backup is overdue, or 0 for never. If omitted, the last limit stays. */
  readonly maxAgeMs?: number | undefined;
};

/** The backups that have no kind share the record `other`. */
export const recordedKinds = [...backupKinds, 'other'] as const;
export type RecordedKind = (typeof recordedKinds)[number];
